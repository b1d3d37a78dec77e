// The quorums of a configuration in a simulation. Votes are counted by the plugin's own code.
import type { ClusterModel } from "@systole/core";
import type { QuorumAnswer } from "@systole/core/ports";
import { countVotes, votesOf } from "@systole/sdk/internal/votes";
import { reachedOf, type SimulatedCluster, type SimulatedQuorum } from "@systole/sim";
import { type MajoritySettings, majoritySettings, type OtherQuorum } from "@systole/daemon/internal/host";

export const MAJORITY = "majority";
export const WITNESS = "witness";
const ANSWER_MS = 1;

const nameIn = (setting: unknown): string | undefined =>
  (setting as Partial<OtherQuorum> | undefined)?.quorum;

/** The quorums that decide, also those that the majority asks, or that stand in for it. */
export function decidingQuorums(model: ClusterModel): readonly string[] {
  const { tieBreaker, twoNodes } = majoritySettings(model.plugins);
  const inMajority =
    model.nodes.length === 2 && model.arbiter === undefined && twoNodes !== undefined
      ? [nameIn(twoNodes)]
      : [MAJORITY, nameIn(tieBreaker)];
  const names = (model.providers.quorums ?? []).flatMap((name) => (name === MAJORITY ? inMajority : name));
  return [...new Set(names.filter((name) => name !== undefined))];
}

/** By the names under which the engine knows them. */
export function simulatedQuorums(
  model: ClusterModel,
  cluster: SimulatedCluster,
  witness: SimulatedQuorum | undefined,
): readonly (readonly [string, SimulatedQuorum])[] {
  const other = (name: string): SimulatedQuorum => (name === WITNESS && witness) || reachedOf(cluster, name);
  return (model.providers.quorums ?? []).map((name) => [
    name,
    name === MAJORITY ? majorityOf(majoritySettings(model.plugins), cluster, other) : other(name),
  ]);
}

function majorityOf(
  { weights = {}, tieBreaker = [], twoNodes }: MajoritySettings,
  cluster: SimulatedCluster,
  other: (name: string) => SimulatedQuorum,
): SimulatedQuorum {
  const [device, ofTwo] = [tieBreaker, twoNodes].map(nameIn).map((name) => name && other(name));
  const rule = typeof tieBreaker === "object" && "quorum" in tieBreaker ? [] : tieBreaker;
  return {
    ask: (question, report) => {
      const { nodes, alive, isCutOff } = question;
      const answer = (given: QuorumAnswer): void => cluster.later(ANSWER_MS, () => report(given));
      if (nodes.length === 2 && ofTwo) return ofTwo.ask(question, report);
      if (nodes.length === 2 && twoNodes === "serve")
        return answer(
          isCutOff ? { kind: "unreachable", reason: "this node has no link" } : { kind: "granted" },
        );
      const count = countVotes(votesOf(nodes, weights, 1), alive, rule);
      if (device && count === "tied") return device.ask(question, report);
      // A whole cluster gives its lease back.
      if (device && nodes.every((node) => alive.includes(node))) device.ask(question, () => undefined);
      answer({ kind: count === "won" ? "granted" : "denied" });
    },
  };
}
