/** Provides the fence device `meatware`, which asks an operator to switch nodes off. @packageDocumentation */
import {
  advised,
  ClusterAccess,
  Confirmations,
  definePlugin,
  type FenceAction,
  FenceDevice,
  type FenceResult,
  Logger,
} from "@systole/sdk";
import * as v from "valibot";
import { reportTo } from "./events.js";

const MeatwareConfig = v.optional(
  v.strictObject({
    /** Names of the nodes that operators can switch off by hand. Default: all other nodes of the cluster. */
    hosts: v.optional(v.array(v.pipe(v.string(), v.nonEmpty("must be a node's name")))),
  }),
  {},
);

type MeatwareConfig = v.InferOutput<typeof MeatwareConfig>;

const plugin = definePlugin({
  name: "fence-meatware",
  version: "1.0.0",
  runtimes: ["node"],
  config: MeatwareConfig,
  register(host, config) {
    host.provide(FenceDevice, "meatware", {
      inject: [Confirmations, ClusterAccess, Logger],
      create: (confirmations, cluster, log) => new MeatwareDevice({ config, confirmations, cluster, log }),
    });
  },
});

export default plugin;

interface MeatwareInit {
  readonly config: MeatwareConfig;
  readonly confirmations: Confirmations;
  readonly cluster: ClusterAccess;
  readonly log: Logger;
}

/** Logs what the operator must do, and waits until `systole fence confirm` confirms it. */
class MeatwareDevice implements FenceDevice {
  constructor(private readonly init: MeatwareInit) {}

  async execute(action: FenceAction, node: string, signal: AbortSignal): Promise<FenceResult> {
    const { confirmations, log } = this.init;
    if (signal.aborted)
      return { ok: false, kind: "timeout", reason: "cancelled before an operator was asked" };
    if (!this.nodes().includes(node))
      return {
        ok: false,
        kind: "unknown-node",
        reason: `this device does not fence ${JSON.stringify(node)}`,
      };
    if (action === "on")
      return {
        ok: false,
        kind: "error",
        reason: "operators only confirm that a node is off; start it by hand",
      };
    const todo = `make sure by hand that ${node} is ${action === "off" ? "off" : "off, or was reset"}, then run ${advised`systole fence confirm ${node} --yes`}`;
    reportTo(log)("fence.person-asked", { node, action, todo });
    const confirmed = await confirmations.ask(node, signal);
    log.info("fence.person-answered", { node, confirmed });
    if (confirmed) return { ok: true };
    return signal.aborted
      ? { ok: false, kind: "timeout", reason: `no operator has confirmed that ${node} is off` }
      : { ok: false, kind: "error", reason: `an operator has answered that ${node} is not off` };
  }

  /** Operators are not asked for the power state. */
  async status(): Promise<"unknown"> {
    return "unknown";
  }

  async list(): Promise<readonly string[]> {
    return this.nodes();
  }

  private nodes(): readonly string[] {
    const { config, cluster } = this.init;
    const { node: self, nodes } = cluster.view();
    const others = nodes.filter(({ name, kind }) => kind === "normal" && name !== self);
    return [...new Set(config.hosts ?? others.map(({ name }) => name))];
  }
}
