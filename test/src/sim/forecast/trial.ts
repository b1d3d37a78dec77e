// One trial of a forecast: a node is asked, the loss happens, and the machines show which groups are served.
import { checkedWitness, Forecaster, type GroupForecast, type Loss } from "@systole/core/engine";
import type { GroupSpec, RecordChange } from "@systole/core/ports";
import type { SimNode, Stage } from "@systole/sim";
import { JoinedCluster } from "../agreement/joined-cluster.js";

export interface Setting extends Stage {
  readonly deadMs: number;
  /** By node: the resource that it cannot serve. */
  readonly obstacles: Map<string, string>;
}

/** How a node is lost. After `kill` and `hang` its machine runs on without a daemon. */
export const DEATHS = ["power-off", "freeze", "isolate", "kill", "hang"] as const;
/** Longer than the lease of a witness, and than the wait for a watchdog after it. */
const TAKEOVER_DEADTIMES = 16;
/** A node whose own lease had a gap assumes the longest timeout of a watchdog. */
const COUNTDOWN_MS = 120_000;

export function living({ cluster }: Stage): readonly SimNode[] {
  return [...cluster.nodes.values()].filter(({ alive, frozen }) => alive && !frozen);
}

/** What each daemon does for a status, and once a minute. Returns by node why the quorum does not answer. */
export function checkWitness({
  cluster,
  witness,
  deadMs,
}: Omit<Setting, "obstacles">): ReadonlyMap<string, string> {
  const silences = new Map<string, string>();
  if (witness === undefined) return silences;
  for (const node of living({ cluster, witness })) {
    witness.vote(node.name, {}, (answer) =>
      cluster.offer(node, checkedWitness("witness", answer as Parameters<typeof checkedWitness>[1])),
    );
    const silence = witness.check(node.name);
    if (silence !== undefined) silences.set(node.name, silence);
  }
  cluster.run(silences.size > 0 ? deadMs + 100 : 100);
  return silences;
}

/** As the service `forecast` of the daemon on `asked`. */
export function forecastOn(
  { cluster }: Pick<Stage, "cluster">,
  asked: string,
  loss: Loss,
  silences?: ReadonlyMap<string, string>,
): readonly GroupForecast[] {
  const pictureOf = (node: string) => {
    const { engine } = cluster.node(node);
    const [voting = {}] = engine.picture?.({})?.quorum.votings ?? [];
    // The majority that some scenes have besides is not known to the engine.
    const votings = [...cluster.plan.quorums.keys()].map((_, index) => (index === 0 ? voting : {}));
    return engine.picture?.({ votings, silence: silences?.get(node) });
  };
  const forecasterOn = (node: string): Forecaster | undefined => {
    const picture = pictureOf(node);
    const told = picture?.localView.present.flatMap((peer) => pictureOf(peer)?.localView ?? []);
    return picture && new Forecaster(picture, undefined, told);
  };
  const work = forecasterOn(forecasterOn(asked)?.betterPlaced ?? asked)?.after([loss]);
  for (let next = work?.next(); next !== undefined; next = work?.next())
    if (next.done === true) return next.value;
  return [];
}

/** The groups that really run on a machine other than `except`. */
export function served(setting: Setting, except?: string): readonly string[] {
  const runs = ({ name: node, running, promoted, idle }: SimNode, { resources }: GroupSpec): boolean =>
    node !== except &&
    resources.every(
      ({ name, canPromote }) =>
        running.has(name) &&
        !idle.has(name) &&
        setting.obstacles.get(node) !== name &&
        (canPromote !== true || promoted.has(name)),
    );
  return setting.cluster.plan.groups.flatMap((group) =>
    living(setting).some((node) => runs(node, group)) ? group.key : [],
  );
}

/** Gives the command for a loss on the node `by`. Returns false if it is refused. */
export function command({ cluster, deadMs }: Setting, loss: Loss, by: string): boolean {
  const { how, name: node } = loss;
  const isDone = (change: RecordChange): boolean => {
    const id = cluster.ask(by, { kind: "record", change, recordOnly: true });
    for (let round = 0; round < 300 && !cluster.answers.has(id); round += 1) cluster.run(500);
    return cluster.answers.get(id)?.ok === true;
  };
  const role = how === "ban-promotion" && ({ role: "promoted" } as const);
  if ("group" in loss)
    return isDone({ kind: "wish", wish: { kind: "ban", group: loss.group, node, ...role } });
  if (how === "standby" || how === "maintenance") return isDone({ kind: "mode", node, mode: how });
  cluster.stop(node);
  cluster.run(3 * deadMs);
  cluster.until(() => !cluster.node(node).alive, 180_000, `${node} has stopped`);
  if (how !== "deleted" || !(cluster instanceof JoinedCluster)) return true;
  return isDone(cluster.memberChange(by, { delete: [node], force: true }));
}

/** Runs until the cluster has done what it can. Returns the forecasts that were wrong, as sentences. */
export function wrongAmong(
  forecast: readonly GroupForecast[],
  setting: Setting,
  lost?: string,
): readonly string[] {
  // Whether a start fails again, or a fence that is under way succeeds, is not known beforehand.
  const certain = forecast.filter(
    ({ blocker }) => !["failed", "fencing", "uncertain"].includes(blocker?.cause ?? ""),
  );
  const enough = certain.some(({ blocker }) => blocker !== undefined) ? TAKEOVER_DEADTIMES : 4;
  let wrong: readonly GroupForecast[] = [];
  for (let round = 0, good = 0; round < TAKEOVER_DEADTIMES && good < enough; round += 1) {
    setting.cluster.run(setting.deadMs);
    const cases = living(setting).flatMap(({ engine }) => engine.view().fencing ?? []);
    const leftMs = Math.max(
      0,
      ...cases.map(({ phase, nextInMs = 0 }) => (phase === "under-way" ? nextInMs : 0)),
    );
    if (round === TAKEOVER_DEADTIMES - 4) setting.cluster.run(Math.min(leftMs, COUNTDOWN_MS));
    const now = served(setting, lost);
    wrong = certain.filter(({ group, nodes }) => now.includes(group) !== nodes.length > 0);
    good = wrong.length === 0 ? good + 1 : 0;
  }
  return wrong.map(({ group, nodes, blocker }) =>
    blocker === undefined
      ? `${group} was to be served by ${nodes.join(", ")}, and is not served`
      : `${group} is served despite the alarm "${blocker.why}"`,
  );
}
