// How the copy of a replicated resource talks to the rest of the cluster: reports travel as attributes that last until a reboot, and the ledger and the
// shared settings are values in the cluster state.
import type { ClusterView } from "../../engine/index.js";
import { isMaintainedOn } from "../../engine/record/maintained.js";
import { type Facts, isOfEarlierRelease, type Peer, type Report } from "../../engine/replication/facts.js";
import { scoreOf } from "../../engine/replication/fitness.js";
import {
  readLedger,
  readReport,
  type PublishedSettings,
  readSettings,
} from "../../engine/replication/read.js";
import { isSameBallot, type Ledger } from "../../engine/replication/sync-set.js";
import { OWN_VALUES } from "../../ports/cluster-record.js";
import { type Attributes, type ClusterValues, EMPTY_RECORD, type ReplicaNetwork } from "../../ports/index.js";
import type { ClusterModel } from "../cluster-model.js";
import { virtualAddressesOf } from "./virtual-addresses.js";

export interface ClusterFactsInit {
  readonly model: () => ClusterModel;
  readonly view: () => ClusterView;
  readonly attributes: Attributes;
  readonly values: ClusterValues;
}

export type OfCluster = Pick<
  Facts,
  "self" | "peers" | "hasConsensus" | "hasFencing" | "era" | "recorded" | "isMaintained" | "commitsAlone"
> & {
  readonly recordedVersion: number;
  /** This node has lost the quorum. */
  readonly isIsolated: boolean;
  readonly whyNoRecord: string | undefined;
};

/** Attributes that begin with this are not for operators. */
export const REPORT_PREFIX = "replica-report.";
const FIGURES_MS = 2000;
const LONGEST_SENTENCE = 400;

function shortened(_key: string, value: unknown): unknown {
  const isLong = typeof value === "string" && value.length > LONGEST_SENTENCE;
  return isLong ? `${value.slice(0, LONGEST_SENTENCE - 3)}...` : value;
}

export class ClusterFacts {
  /** The attribute with the promotion score. */
  readonly scoreName: string;
  private readonly reportName: string;
  private readonly key: string;
  private readonly settingsKey: string;
  /** The peers whose reports this daemon has had: whether each was fenced since the last one began to arrive. */
  private readonly heard = new Map<string, { isPresent: boolean; isFenced: boolean }>();
  private readonly lastRead = new Map<
    string,
    { readonly text: string | undefined; readonly value: unknown }
  >();
  private last: { readonly inWords?: unknown; readonly atMs: number } = { atMs: 0 };
  private readonly written = new Map<string, string | undefined>();
  private virtual: { readonly model: ClusterModel; readonly addresses: readonly string[] } | undefined;

  constructor(
    private readonly resource: string,
    private readonly init: ClusterFactsInit,
  ) {
    this.scoreName = `replica.${resource}`;
    this.reportName = REPORT_PREFIX + resource;
    this.key = `replication/${resource}`;
    this.settingsKey = `${OWN_VALUES}settings/${resource}`;
  }

  now(): OfCluster {
    const [model, view] = [this.init.model(), this.init.view()];
    const { self, groups, providers } = model;
    const { record = EMPTY_RECORD } = view;
    const { values = {} } = record;
    const group =
      groups.find(({ resources }) => resources.some(({ name }) => name === this.resource))?.key ?? "";
    const isMaintained = (node: string): boolean => isMaintainedOn(node, group, record);
    const { by, era = 0, leader, problem = "no majority of the voters is reachable" } = view.agreement ?? {};
    return {
      self,
      peers: model.nodes
        .filter((name) => name !== self)
        .map((name) => ({ ...this.peerOf(name, model, view), isMaintained: isMaintained(name) })),
      hasConsensus: by === "consensus",
      era,
      whyNoRecord: by === "consensus" && leader === undefined ? problem : undefined,
      hasFencing: (providers.fenceDevices ?? []).length > 0,
      commitsAlone: model.placement?.groups.find(({ name }) => name === group)?.promotable?.commitsAlone,
      recorded: this.parsed("", values[this.key]?.value, readLedger),
      recordedVersion: values[this.key]?.version ?? 0,
      isMaintained: isMaintained(self),
      isIsolated: view.isolation?.serves === false,
    };
  }

  network(): ReplicaNetwork {
    const [model, { self, peers }] = [this.init.model(), this.now()];
    if (this.virtual?.model !== model)
      this.virtual = { model, addresses: virtualAddressesOf(this.resource, this.scoreName, model) };
    const addressesOf = (name: string): readonly string[] =>
      model.nodeAddresses?.[name]?.length ? model.nodeAddresses[name] : [name];
    const isEarlier = peers.some(({ report }) => report !== undefined && isOfEarlierRelease(report));
    const isKnown = isEarlier || peers.every(({ report, isAlive }) => report !== undefined || !isAlive);
    return {
      own: addressesOf(self),
      peers: peers.flatMap(({ name }) => addressesOf(name)),
      peerSources: peers.flatMap(({ report }) => report?.sourceAddresses ?? []),
      virtual: this.virtual.addresses,
      hasEarlierRelease: isKnown ? isEarlier : undefined,
    };
  }

  /** Changes when a peer says something new, or the ledger in the record changes. Cheaper than `now`. */
  digest({ node: self, attributes, record, nodes }: ClusterView): string {
    const reports = nodes.map(({ name, state }) =>
      name === self ? "" : state + attributes?.reboot[name]?.[this.reportName],
    );
    return `${record?.version} ${reports.join()}`;
  }

  fenced(node: string): void {
    const known = this.heard.get(node);
    if (known !== undefined) known.isFenced = true;
  }

  /** Undefined: this node has nothing to say any more. */
  publish(report: Report | undefined, nowMs = 0): void {
    // Each report wakes the peers, whose positions have changed too. So outside an election, mere figures wait.
    const inWords =
      report &&
      isSameBallot(report.syncSet, report.ballot) &&
      JSON.stringify({
        ...report,
        position: 0,
        progress: 0,
        latestWriteMs: 0,
        reached: 0,
        followers: Object.keys(report.followers ?? {}),
      });
    if (typeof inWords === "string" && inWords === this.last.inWords && nowMs - this.last.atMs < FIGURES_MS)
      return;
    this.last = { inWords, atMs: nowMs };
    this.write(this.reportName, report && JSON.stringify(report, shortened));
    this.write(this.scoreName, report && String(scoreOf(report)));
  }

  /** Rejects unless it is done. */
  record(ledger: Ledger, version: number, signal: AbortSignal): Promise<void> {
    return this.set(this.key, version, ledger, signal);
  }

  settings(): PublishedSettings | undefined {
    const { settingsKey: key } = this;
    return this.parsed(key, this.init.view().record?.values?.[key]?.value, readSettings);
  }

  /** Writes the settings to the record by compare-and-set. Rejects unless the write is confirmed. */
  publishSettings(settings: PublishedSettings, signal: AbortSignal): Promise<void> {
    const { version = 0 } = this.init.view().record?.values?.[this.settingsKey] ?? {};
    return this.set(this.settingsKey, version, settings, signal);
  }

  private async set(key: string, version: number, value: object, signal: AbortSignal): Promise<void> {
    const written = await this.init.values.compareAndSet(key, version, JSON.stringify(value), signal);
    if (written.outcome !== "done") throw new Error(written.reason);
  }

  private peerOf(name: string, model: ClusterModel, view: ClusterView): Omit<Peer, "isMaintained"> {
    const report = this.parsed(name, view.attributes?.reboot[name]?.[this.reportName], readReport);
    const known = this.heard.get(name);
    if (report !== undefined && known?.isPresent !== true)
      this.heard.set(name, { isPresent: true, isFenced: false });
    if (report === undefined && known !== undefined) known.isPresent = false;
    return {
      name,
      addresses: model.nodeAddresses?.[name] ?? [],
      isAlive: view.nodes.some((one) => one.name === name && one.state !== "dead"),
      report,
      isFenced: this.heard.get(name)?.isFenced === true,
    };
  }

  /** Texts change far less often than they are read. */
  private parsed<Value>(
    key: string,
    text: string | undefined,
    read: (text: string | undefined) => Value,
  ): Value {
    if (this.lastRead.get(key)?.text !== text) this.lastRead.set(key, { text, value: read(text) });
    return this.lastRead.get(key)?.value as Value;
  }

  private write(name: string, value: string | undefined): void {
    if (this.written.has(name) && this.written.get(name) === value) return;
    this.written.set(name, value);
    const change = {
      node: this.init.model().self,
      lifetime: "reboot",
      name,
      ...(value !== undefined && { value }),
    } as const;
    void this.init.attributes
      .write(change, new AbortController().signal)
      .then(({ ok }) => ok || this.written.delete(name));
  }
}
