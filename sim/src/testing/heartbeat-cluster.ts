// Support for tests of the heartbeat model: a cluster with the configuration of the real one whose packets were captured, the captured messages, and
// random faults.
import { readFileSync } from "node:fs";
import {
  type Authenticator,
  type Failback,
  type Field,
  type GroupSpec,
  type MembershipTimings,
  type Message,
  textField,
} from "@systole/core/ports";
import { SimulatedCluster } from "../cluster.js";
import { designedPlan } from "../cluster-plan.js";

export interface HeartbeatClusterOptions {
  readonly seed: number;
  /** The node that runs Systole. Absent: both are heartbeats. */
  readonly systole?: string;
  readonly failback?: Failback;
  readonly fencing?: boolean;
}

interface SentMessage {
  readonly atMs: number;
  readonly from: string;
  readonly message: Message;
}

/** Accepts every frame. */
const OPEN: Authenticator = {
  supports: { keyed: false },
  sign: () => "1 x",
  verify: () => ({ ok: true, key: 1 }),
};

export class HeartbeatCluster extends SimulatedCluster {
  /** Every message that the nodes have sent, in the order of time. */
  readonly sent: SentMessage[] = [];

  constructor({ seed, systole, failback = "on", fencing = false }: HeartbeatClusterOptions) {
    const { keepaliveMs, deadMs } = TIMINGS;
    const heartbeats = NODES.filter((name) => name !== systole);
    const common = { nodes: NODES, groups: GROUPS, authenticator: OPEN, keepaliveMs, deadMs };
    super(designedPlan({ ...common, heartbeats, failback, fencing }), seed);
    this.operationMs = 30;
    this.lookMs = 5;
    this.observers.push({
      stepped: ({ name }, _input, effects) => {
        for (const effect of effects)
          if (effect.kind === "frame.send")
            this.sent.push({ atMs: this.nowMs, from: name, message: effect.message });
      },
    });
  }

  /** The nodes that run each group, in the order of `GROUPS`, as in `alpha bravo`, or `alpha+bravo bravo` if two nodes run the first group. */
  owners(): string {
    return GROUPS.map((group) => this.nodesOf(group).join("+")).join(" ");
  }

  /** The nodes on which a group runs; `part on alpha` if only some of its resources run there. */
  nodesOf({ resources }: GroupSpec): readonly string[] {
    const nodes = [...this.nodes.values()].filter(({ running }) =>
      resources.some(({ name }) => running.has(name)),
    );
    return nodes.map(({ name, running }) =>
      resources.every((resource) => running.has(resource.name)) ? name : `part on ${name}`,
    );
  }

  isAlive(name: string): boolean {
    return this.nodes.get(name)?.alive === true;
  }

  /** Cuts the network between the nodes. */
  cutNetwork(): void {
    this.cut("alpha", "bravo");
  }

  /** Runs until the groups run on these nodes and the cluster is stable. `owners`: as `owners()` returns them. */
  waitForOwners(owners: string, limitMs = 30_000): void {
    this.until(
      () => this.owners() === owners && this.stable(),
      limitMs,
      `the groups run on "${owners}", at first they ran on "${this.owners()}"`,
    );
  }
}

/** A message in one line, without the fields that every message has. */
export function messageText(message: Message): string {
  const common = "src srcuuid destuuid seq hg ts ld ttl auth protocol dt".split(" ");
  return message.fields
    .filter(({ name }) => !common.includes(name))
    .map(({ name, value }) => (name === "t" ? (textField(message, "t") ?? "") : `${name}=${String(value)}`))
    .join(" ");
}

/** The nodes whose packets were captured. */
export const NODES = ["alpha", "bravo"] as const;

/** The timings of the captured nodes. */
export const TIMINGS: MembershipTimings = {
  keepaliveMs: 1000,
  warnMs: 3000,
  deadMs: 6000,
  initialDeadMs: 12_000,
  pingDeadMs: 6000,
  maxRetransmitDelayMs: 250,
};

export const GROUPS: readonly GroupSpec[] = [
  {
    key: "10.66.0.100/24/eth0",
    home: "alpha",
    resources: [
      { name: "10.66.0.100/24/eth0", agent: "ipaddr" },
      { name: "web", agent: "nginx" },
    ],
  },
  { key: "Dummy2", home: "bravo", resources: [{ name: "Dummy2", agent: "lsb" }] },
];

type GoldenField = readonly [type: number, name: string, value: unknown];
interface GoldenPayload {
  readonly name: string;
  readonly transport: string;
  readonly fields: readonly GoldenField[];
}

interface CapturedMessage {
  /** Number, phase, type of the message, sender. */
  readonly name: string;
  readonly message: Message;
}

/** Returns the captured messages of a scenario, without those to ping nodes. */
export function capturedMessages(scenario: string): readonly CapturedMessage[] {
  const file = new URL(`../../../core/golden/${scenario}.jsonl`, import.meta.url);
  const [, ...lines] = readFileSync(file, "utf8").trimEnd().split("\n");
  return lines
    .map((text) => JSON.parse(text) as GoldenPayload)
    .filter(({ transport }) => !transport.startsWith("icmp"))
    .map(({ name, fields }) => ({ name, message: { fields: fields.map(fieldOf) } }));
}

/** Nested fields become text, because no test reads them. */
function fieldOf([type, name, value]: GoldenField): Field {
  return type === 1
    ? { name, type: "binary", value: new Uint8Array(Buffer.from(String(value), "hex")) }
    : { name, type: "string", value: String(value) };
}

/**
 * Causes one random fault and gives the cluster time to recover. No node starts while the network is cut: that heartbeat would start all groups, and
 * when the cut ends its peer would take it for a node that has just started, so that both keep all groups.
 */
export function causeRandomFault(cluster: HeartbeatCluster): void {
  const name = cluster.random() < 0.5 ? "alpha" : "bravo";
  const set = (["all", "local", "foreign"] as const)[Math.floor(cluster.random() * 3)] ?? "all";
  const isAlive = cluster.isAlive(name);
  const start = (): void => {
    if (!isAlive && cluster.cuts.size === 0) cluster.start(name);
  };
  const faults: readonly (() => unknown)[] = [
    () => isAlive && cluster.stop(name),
    () => cluster.kill(name, true),
    start,
    start,
    start,
    () => isAlive && cluster.request(name, "standby", set),
    () => isAlive && cluster.request(name, "takeover", set),
    () => cluster.cutNetwork(),
    () => cluster.cuts.clear(),
    () => (cluster.loss = 0.3),
    () => (cluster.loss = 0),
  ];
  faults[Math.floor(cluster.random() * faults.length)]?.();
  cluster.run(10_000 + cluster.random() * 20_000);
}
