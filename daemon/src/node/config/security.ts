// Checks that this node can communicate securely: its keys exist and are protected, and crc is not used by accident.
import { join } from "node:path";
import { advised } from "@systole/core/command-lines";
import type { Files } from "@systole/core/files";
import { SystoleError } from "@systole/core/ports";
import { keysAt } from "../../kit/stored.js";
import type { ClusterSettings } from "./cluster-settings.js";
import type { MachineFacts } from "./machine-facts.js";
import { WHOLE_FILE, type Problems } from "./problem.js";
import type { AuthKeys } from "./signing-keys.js";
import type { SystoleSettings } from "./systole-yaml/parse-systole-yaml.js";
import type { SealingChoice } from "./sealing-choice.js";

/** Name of systemd's credential that stands for `node.key`: `LoadCredential=systole.key:…`. */
const CREDENTIAL = "systole.key";
/** heartbeat creates this file at its first start. */
const HEARTBEAT_TRACE = "hb_generation";

export function sealingChoice(
  { settings: { security } }: SystoleSettings,
  haDirectory: string,
  facts: MachineFacts,
): SealingChoice {
  const { mode = "off", keys = keyDirectory(haDirectory) } = security ?? {};
  const { credentialsDirectory } = facts;
  const hasCredential =
    credentialsDirectory !== undefined && facts.namesIn(credentialsDirectory).includes(CREDENTIAL);
  return {
    mode,
    directory: keys,
    ...(hasCredential && { credential: join(credentialsDirectory, CREDENTIAL) }),
  };
}

export function keyDirectory(haDirectory: string): string {
  return join(haDirectory, "keys");
}

/** Checks that there is a key of every node that is not `exempt`, and that others can neither read nor replace the files. */
export function checkSealing(
  files: Files,
  choice: SealingChoice,
  exempt: readonly string[],
  { nodes }: Pick<ClusterSettings, "nodes">,
  place: SystoleSettings["place"],
  problems: Problems,
): void {
  if (choice.mode === "off") return;
  const at = place("security", "mode");
  const directory = keysAt(files, choice.directory, choice.credential);
  const known = attempt(
    () => directory.readPublic(),
    (message) => problems.error(at, "keys.directory-invalid", message),
  );
  if (known === undefined) return;
  attempt(
    () => directory.readSecret(),
    (message) => problems.error(at, "keys.own-invalid", message),
  );
  const missing = nodes
    .map(({ value }) => value)
    .filter((node) => !exempt.includes(node) && !known.nodes.has(node));
  for (const node of missing) {
    const advice = `copy ${node}.pub from ${node} to ${choice.directory}`;
    if (known.revoked.some((one) => one.node === node)) {
      const message = `the key of ${node} is revoked, so this node ignores it; delete the node, or let it join with ${advised`systole node replace ${node}`}`;
      problems.warning(at, "keys.missing", message);
    } else if (choice.mode === "receive-only")
      problems.warning(
        at,
        "keys.missing",
        `the key of ${node} is missing; ${advice} before you change the mode`,
      );
    else
      problems.error(
        at,
        "keys.missing",
        `the key of ${node} is missing, so this node could not decrypt its packets; ${advice}, or write \`mode: receive-only\``,
      );
  }
}

function attempt<Value>(read: () => Value, refuse: (message: string) => void): Value | undefined {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof SystoleError)) throw error;
    refuse(error.message);
    return undefined;
  }
}

export interface SecurityChoice {
  readonly allowsCrc: boolean;
  /** The id of the group that may read the status; undefined: only root. */
  readonly readers: number | undefined;
  /** The id of the group that may move and restart groups; absent: only root. */
  readonly operators?: number | undefined;
}

interface SecurityCircumstances {
  /** Whether `--insecure` was given. */
  readonly hasInsecureOption: boolean;
  readonly settings: SystoleSettings;
  readonly hasSystoleYaml: boolean;
  /** A serial line reaches only one other node. */
  readonly hasNetwork: boolean;
  readonly facts: MachineFacts;
}

/** Whether crc may sign, and the group that may read the status. */
export function securityChoice(circumstances: SecurityCircumstances): SecurityChoice {
  const { settings, facts } = circumstances;
  const { readers, operators } = settings.settings.security ?? {};
  return {
    allowsCrc: allowsCrc(circumstances),
    readers: readers === undefined ? undefined : facts.groupId(readers),
    ...(operators !== undefined && { operators: facts.groupId(operators) }),
  };
}

/** crc is allowed by option or setting, on serial lines, and for a cluster that is taken over from heartbeat with its three files. */
function allowsCrc(circumstances: SecurityCircumstances): boolean {
  const { hasInsecureOption, settings, hasSystoleYaml, hasNetwork, facts } = circumstances;
  if (hasInsecureOption || settings.settings.security?.insecure === true || !hasNetwork) return true;
  return !hasSystoleYaml && facts.namesIn(facts.heartbeatDirectory).includes(HEARTBEAT_TRACE);
}

export const CRC_ADVICE =
  "write `sha1` and a key on all nodes, or accept crc by `security: { insecure: true }` in systole.yaml or by --insecure";

export function checkCrc(keys: AuthKeys, isAllowed: boolean, problems: Problems): void {
  const signer = keys.keys.find(({ index }) => index === keys.sign);
  if (signer?.method !== "crc" || isAllowed) return;
  const message = `messages are signed with crc, so everybody on the network can pretend to be a node; ${CRC_ADVICE}`;
  problems.error(WHOLE_FILE, "authkeys.crc-refused", message);
}

export function checkAuthenticator(
  { settings, place }: SystoleSettings,
  { mode }: SealingChoice,
  problems: Problems,
): void {
  if (settings.authenticator === undefined || mode !== "enforce") return;
  const message = `the authenticator ${settings.authenticator} is not used, because all packets are encrypted with the keys of the nodes; delete this line`;
  problems.warning(place("authenticator"), "yaml.authenticator-unused", message);
}

/** Checks that the groups for readers and operators exist on this machine. */
export function checkReaders(
  { settings: { security }, place }: SystoleSettings,
  facts: MachineFacts,
  problems: Problems,
): void {
  for (const key of ["readers", "operators"] as const) {
    const group = security?.[key];
    if (group === undefined || facts.groupId(group) !== undefined) continue;
    const message = `this machine has no group ${group}; create it with ${advised`groupadd ${group}`}, or delete the line`;
    problems.error(place("security", key), "yaml.group-unknown", message);
  }
  if (security?.operators === undefined || security.readers !== undefined) return;
  const message = "operators must be readers too; name a group as `readers`, and add the operators to it";
  problems.error(place("security", "operators"), "yaml.group-unknown", message);
}
