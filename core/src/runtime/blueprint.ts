// Creates a node for a simulation: engine, media and framing as configured, without any service of a real machine.
import type { Engine } from "../engine/index.js";
import {
  Authenticator,
  SystoleError,
  Transport,
  type Clock,
  type GroupSpec,
  type Logger,
  type Plugin,
  type Store,
  type WatchdogRules,
  loggerOf,
} from "../ports/index.js";
import type { ClusterModel } from "./cluster-model.js";
import { composeNode } from "./compose-node.js";
import { watchdogRulesOf } from "./fencing/watchdog-driver.js";
import { Framing, type Carrier } from "./framing.js";
import { composeEngine, fenceDevicesOf, groupsOf } from "./node-parts.js";
import { MAX_FRAME_BYTES } from "../message/index.js";
import type { ClusterHost } from "./node-services.js";
import { uuidOfName } from "./saved-state.js";

/** What an engine starts with. */
export interface EngineLife {
  readonly generation: number;
  /** 16 bytes. Absent: derived from the name of the node. */
  readonly uuid?: Uint8Array;
  readonly seed: number;
  /** What the node had saved before it restarted. Undefined: nothing. */
  readonly policy: unknown;
  readonly nodes: unknown;
}

export interface Blueprint {
  /** Media and ping media in the order of the configuration. */
  readonly carriers: readonly Carrier[];
  /** With what the agent of each resource can do. */
  readonly groups: readonly GroupSpec[];
  /** Undefined: no fence ends in the watchdog. */
  readonly watchdog: WatchdogRules | undefined;
  /** Creates the engine for one start of the node. */
  engine(life: EngineLife): Engine;
  /** Creates a framing that signs but does not seal, because sealing would need the secret keys of all nodes. */
  framing(): Framing;
}

/**
 * Composes the configured plugins like `createCluster`, and starts none. Leaves out parts that only communicate with the outside: companions,
 * notifiers, quorums and sealers. Throws a `SystoleError` with all problems in `details.problems`, and `CONFIG_INVALID` for a model without an
 * authenticator.
 */
export async function blueprintOf(model: ClusterModel, plugins: readonly Plugin[]): Promise<Blueprint> {
  const { authenticator: signer, transports } = model.providers;
  if (signer === undefined) throw new SystoleError("CONFIG_INVALID", "a blueprint needs an authenticator");
  const { composed } = await composeNode(withoutInputOutput(model), plugins, INERT_HOST);
  const own = transports.map((name) => {
    const { medium, supports } = composed.get(Transport, name);
    return { medium, supports };
  });
  const carriers = withArbiter(own, model);
  const authenticator = composed.get(Authenticator, signer);
  const framing = (): Framing =>
    new Framing({
      self: model.self,
      authenticator,
      innerSignature: model.innerSignature,
      compression: model.compression,
    });
  const measure = framing();
  const engine = ({ generation, uuid = uuidOfName(model.self), seed, policy, nodes }: EngineLife): Engine =>
    composeEngine({
      model,
      composed,
      identity: { generation, uuid },
      restored: { policy, nodes, fencing: undefined },
      fits: (message, whole) => measure.fits(message, carriers, whole),
      seedBytes: bytesOf(seed),
    });
  const watchdog = watchdogRulesOf(model, fenceDevicesOf(model, composed));
  return { carriers, groups: groupsOf(model, composed), watchdog, engine, framing };
}

/** Each node has a link to the arbiter, which has no other medium. */
function withArbiter(carriers: readonly Carrier[], { self, arbiter }: ClusterModel): readonly Carrier[] {
  if (arbiter === undefined) return carriers;
  const [medium, supports] = [arbiter.link.transport, { maxFrameBytes: MAX_FRAME_BYTES }];
  if (arbiter.name === self) return [{ medium, supports }];
  return [...carriers, { medium, supports: { ...supports, peer: arbiter.name } }];
}

function withoutInputOutput(model: ClusterModel): ClusterModel {
  const {
    sealer: _sealer,
    companions: _companions,
    notifiers: _notifiers,
    quorums: _quorums,
    ...providers
  } = model.providers;
  return { ...model, providers };
}

function bytesOf(seed: number): Uint8Array {
  const bytes = new Uint8Array(4);
  new DataView(bytes.buffer).setUint32(0, seed);
  return bytes;
}

/** Services that are never used, because the plugins are created but not started. */
const SILENT: Logger = loggerOf(() => undefined);
const FROZEN_CLOCK: Clock = { nowMs: () => 0, wallMs: () => 0, wakeAt: () => () => undefined };
const EMPTY: Store = {
  read: async () => undefined,
  write: async () => undefined,
  remove: async () => undefined,
};
const INERT_HOST: ClusterHost = {
  runtime: "node",
  clock: FROZEN_CLOCK,
  logger: SILENT,
  store: EMPTY,
  processes: { run: () => Promise.reject(new Error("a simulation runs no programs")) },
  randomBytes: (count) => new Uint8Array(count),
};
