// Lists the contracts of all ports, and runs them on the implementations that a plugin's package names.
import {
  Authenticator,
  FenceDevice,
  Membership,
  Notifier,
  Quorum,
  ResourceAgent,
  ResourcePolicy,
  Sealer,
  Store,
  Transport,
  Check,
  ClusterValues,
} from "@systole/core/ports";
import {
  authenticatorContract,
  authenticatorOffers,
  type AuthenticatorSubject,
} from "./authenticator-contract.js";
import { checkContract, type CheckSubject } from "./check-contract.js";
import {
  clusterValuesContract,
  clusterValuesOffers,
  type ClusterValuesSubject,
} from "./cluster-values-contract.js";
import { type CaseResult, type Contract, runContract, type SubjectSource } from "./contract.js";
import { fenceDeviceContract, fenceDeviceOffers, type FenceDeviceSubject } from "./fence-device-contract.js";
import { membershipContract, membershipOffers, type MembershipSubject } from "./membership-contract.js";
import { notifierContract, notifierOffers, type NotifierSubject } from "./notifier-contract.js";
import { quorumContract, quorumOffers, type QuorumSubject } from "./quorum-contract.js";
import {
  resourceAgentContract,
  resourceAgentOffers,
  type ResourceAgentSubject,
} from "./resource-agent-contract.js";
import {
  resourcePolicyContract,
  resourcePolicyOffers,
  type ResourcePolicySubject,
} from "./resource-policy-contract.js";
import { sealerContract, sealerOffers, type SealerSubject } from "./sealer-contract.js";
import { storeContract, storeOffers, type StoreSubject } from "./store-contract.js";
import { transportOffers } from "./transport-bench.js";
import { transportContract, type TransportSubject } from "./transport-contract.js";
import {
  commandContract,
  type CommandSubject,
  converterContract,
  type ConverterSubject,
  receiversContract,
  type ReceiversSubject,
  settingsContract,
  type SettingsSubject,
  peerServiceContract,
  type PeerServiceSubject,
  taskContract,
  type TaskSubject,
} from "./daemon-contracts.js";

/** The type of subject that the contract of each port tests, by the name of the port. */
export interface ContractSubjects {
  readonly authenticator: AuthenticatorSubject;
  readonly check: CheckSubject;
  readonly "cluster-values": ClusterValuesSubject;
  readonly "daemon/command": CommandSubject;
  readonly "daemon/peer-service": PeerServiceSubject;
  readonly "daemon/converter": ConverterSubject;
  readonly "daemon/receivers": ReceiversSubject;
  readonly "daemon/settings": SettingsSubject;
  readonly "daemon/task": TaskSubject;
  readonly "fence-device": FenceDeviceSubject;
  readonly membership: MembershipSubject;
  readonly notifier: NotifierSubject;
  readonly quorum: QuorumSubject;
  readonly "resource-agent": ResourceAgentSubject;
  readonly "resource-policy": ResourcePolicySubject;
  readonly sealer: SealerSubject;
  readonly store: StoreSubject;
  readonly transport: TransportSubject;
}

/** Name of a port that has a contract. */
export type ContractPort = keyof ContractSubjects;

const CONTRACTS: { readonly [Port in ContractPort]: Contract<ContractSubjects[Port]> } = {
  authenticator: {
    port: Authenticator.port,
    version: Authenticator.contract,
    cases: authenticatorContract,
    offers: authenticatorOffers,
    parts: ({ authenticator, stranger, rotated }) => [authenticator, stranger, rotated],
  },
  check: {
    port: Check.port,
    version: Check.contract,
    cases: checkContract,
    offers: () => [],
    parts: ({ check }) => [check],
  },
  "cluster-values": {
    port: ClusterValues.port,
    version: ClusterValues.contract,
    cases: clusterValuesContract,
    offers: clusterValuesOffers,
  },
  "daemon/command": { port: "daemon/command", version: 1, cases: commandContract, offers: () => [] },
  "daemon/peer-service": {
    port: "daemon/peer-service",
    version: 1,
    cases: peerServiceContract,
    offers: () => [],
  },
  "daemon/converter": { port: "daemon/converter", version: 1, cases: converterContract, offers: () => [] },
  "daemon/receivers": { port: "daemon/receivers", version: 1, cases: receiversContract, offers: () => [] },
  "daemon/settings": { port: "daemon/settings", version: 1, cases: settingsContract, offers: () => [] },
  "daemon/task": { port: "daemon/task", version: 1, cases: taskContract, offers: () => [] },
  "fence-device": {
    port: FenceDevice.port,
    version: FenceDevice.contract,
    cases: fenceDeviceContract,
    offers: fenceDeviceOffers,
    parts: ({ device }) => [device],
  },
  membership: {
    port: Membership.port,
    version: Membership.contract,
    cases: membershipContract,
    offers: membershipOffers,
  },
  notifier: {
    port: Notifier.port,
    version: Notifier.contract,
    cases: notifierContract,
    offers: notifierOffers,
    parts: ({ notifier }) => [notifier],
  },
  quorum: { port: Quorum.port, version: Quorum.contract, cases: quorumContract, offers: quorumOffers },
  "resource-agent": {
    port: ResourceAgent.port,
    version: ResourceAgent.contract,
    cases: resourceAgentContract,
    offers: resourceAgentOffers,
  },
  "resource-policy": {
    port: ResourcePolicy.port,
    version: ResourcePolicy.contract,
    cases: resourcePolicyContract,
    offers: resourcePolicyOffers,
  },
  sealer: { port: Sealer.port, version: Sealer.contract, cases: sealerContract, offers: sealerOffers },
  store: { port: Store.port, version: Store.contract, cases: storeContract, offers: storeOffers },
  transport: {
    port: Transport.port,
    version: Transport.contract,
    cases: transportContract,
    offers: transportOffers,
  },
};

export const CONTRACT_PORTS = Object.keys(CONTRACTS) as readonly ContractPort[];

export function hasContract(port: string): port is ContractPort {
  return Object.hasOwn(CONTRACTS, port);
}

export function contractFor<Port extends ContractPort>(port: Port): Contract<ContractSubjects[Port]> {
  return CONTRACTS[port];
}

/**
 * The implementations of a plugin that `systole plugin test` tests. The package of the plugin exports them as the default export of its entry
 * `./contract` (`"exports": { "./contract": … }`). They are listed by port, and by the name under which the plugin provides them:
 *
 * ```ts
 * export default defineSubjects({
 *   subjects: {
 *     "resource-agent": {
 *       lamp: { open: async (provide) => ({ agent: await provide(ResourceAgent), resource }) },
 *     },
 *   },
 * });
 * ```
 */
export interface PluginSubjects {
  /**
   * A valid configuration with which the plugin provides every name below. `systole plugin test` registers the plugin with it, to check that no
   * provider is missing in `subjects`. Absent: the plugin is registered without a configuration.
   */
  readonly config?: unknown;
  /** That of the second node of `systole plugin dev --two-nodes`. Default: `config`. */
  readonly peerConfig?: unknown;
  /** With `provide`, the plugin runs real programs. Otherwise its `Processes` are in memory. */
  readonly realProcesses?: boolean;
  readonly subjects: {
    readonly [Port in ContractPort]?: Readonly<Record<string, SubjectSource<ContractSubjects[Port]>>>;
  };
}

/** The results for one provider of the plugin. */
export interface SubjectReport {
  readonly port: ContractPort;
  /** The name under which the plugin provides it. */
  readonly name: string;
  readonly results: readonly CaseResult[];
}

/** Returns its argument unchanged. It lets the compiler check the types. */
export function defineSubjects(subjects: PluginSubjects): PluginSubjects {
  return subjects;
}

/** Runs the contract on each subject, one after the other. Never rejects: failures are results. `timeoutMs` replaces that of every source. */
export async function runSubjects(
  { subjects }: PluginSubjects,
  timeoutMs?: number,
): Promise<readonly SubjectReport[]> {
  const reports: SubjectReport[] = [];
  for (const port of CONTRACT_PORTS) reports.push(...(await runPort(port, subjects[port] ?? {}, timeoutMs)));
  return reports;
}

async function runPort<Port extends ContractPort>(
  port: Port,
  sources: Readonly<Record<string, SubjectSource<ContractSubjects[Port]>>>,
  timeoutMs: number | undefined,
): Promise<readonly SubjectReport[]> {
  const reports: SubjectReport[] = [];
  for (const [name, source] of Object.entries(sources)) {
    const limited = timeoutMs === undefined ? source : withTimeout(source, timeoutMs);
    reports.push({ port, name, results: await runContract(contractFor(port), limited) });
  }
  return reports;
}

function withTimeout<Subject>(source: SubjectSource<Subject>, timeoutMs: number): SubjectSource<Subject> {
  return {
    open: (provide) => source.open(provide),
    close: (subject) => source.close?.(subject),
    unavailable: () => source.unavailable?.(),
    timeoutMs,
  };
}
