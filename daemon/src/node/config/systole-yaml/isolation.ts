// Reads what a part of the cluster without quorum does. systole.yaml has two keys for it: `isolation`, and `defaults.no-quorum` in Pacemaker's words.
// Each follows from the other; a file with both must give them the same meaning. Pure.
import type { IsolationPolicy, NoQuorumPolicy } from "@systole/core/ports";
import type { Problems } from "../problem.js";
import type { SystoleSettings } from "./parse-systole-yaml.js";
import type { SystoleYaml } from "./schema.js";

/** The values of `isolation` that mean the same as each value of `no-quorum`. The first is used when the file has no `isolation`. */
const ISOLATIONS: Readonly<Record<NoQuorumPolicy, readonly [IsolationPolicy, ...IsolationPolicy[]]>> = {
  stop: ["release"],
  freeze: ["freeze"],
  ignore: ["hold", "fence"],
};

interface WrittenIsolation {
  readonly policy: IsolationPolicy;
  /** Path of the key that sets the policy. */
  readonly path: readonly string[];
  /** Begins a message: `isolation is release`, or `no-quorum is stop`. */
  readonly sentence: string;
}

/** The policy that the file sets. Undefined: it has neither key. */
export function writtenIsolation({ isolation, defaults }: SystoleYaml): WrittenIsolation | undefined {
  if (isolation !== undefined)
    return { policy: isolation, path: ["isolation"], sentence: `isolation is ${isolation}` };
  const noQuorum = defaults?.["no-quorum"];
  if (noQuorum === undefined) return undefined;
  const [policy] = ISOLATIONS[noQuorum];
  return { policy, path: ["defaults", "no-quorum"], sentence: `no-quorum is ${noQuorum}` };
}

/** The policy of the file. Default: `release` if a quorum or a ping node can decide which part serves; `hold`, like heartbeat, if neither exists. */
export function isolationOf(settings: SystoleYaml, pingNodes: number): IsolationPolicy {
  const { quorum = [] } = settings;
  return writtenIsolation(settings)?.policy ?? (quorum.length > 0 || pingNodes > 0 ? "release" : "hold");
}

/** The same policy in Pacemaker's words, for placement. `isolation`: the policy in use. */
export function noQuorumOf(
  { defaults, quorum = [] }: SystoleYaml,
  isolation: IsolationPolicy,
): NoQuorumPolicy {
  if (defaults?.["no-quorum"] !== undefined) return defaults["no-quorum"];
  if (isolation === "freeze") return "freeze";
  // A node that a quorum refuses always stops its groups. `isolation` applies only if no quorum answers.
  return isolation === "release" || quorum.length > 0 ? "stop" : "ignore";
}

/** Refuses a `no-quorum` that contradicts `isolation`, or ignores a configured quorum. */
export function checkNoQuorum({ settings, place }: SystoleSettings, problems: Problems): void {
  const { isolation, defaults, quorum = [] } = settings;
  const noQuorum = defaults?.["no-quorum"];
  if (noQuorum === undefined) return;
  const at = place("defaults", "no-quorum");
  const equivalent = ISOLATIONS[noQuorum];
  if (isolation !== undefined && !equivalent.includes(isolation)) {
    const message = `no-quorum ${noQuorum} means isolation ${equivalent.join(" or ")}, but line ${place("isolation").line} has ${isolation}; delete one of the two`;
    problems.error(at, "yaml.contradiction", message);
  }
  if (noQuorum === "ignore" && quorum.length > 0) {
    const message = `no-quorum is ignore, but line ${place("quorum").line} sets a quorum; delete one of the two`;
    problems.error(at, "yaml.contradiction", message);
  }
}

/** Refuses `release` and `freeze` without quorum and ping nodes: a node that reaches no peer could then never take over a group. */
export function checkIsolation(
  { settings, place }: SystoleSettings,
  pingNodes: number,
  problems: Problems,
): void {
  const written = writtenIsolation(settings);
  const { quorum = [] } = settings;
  if (written === undefined || quorum.length > 0 || pingNodes > 0) return;
  const { policy, path, sentence } = written;
  if (policy !== "release" && policy !== "freeze") return;
  const message = `${sentence}, so a node that reaches no peer would never serve; set a \`quorum\`, add a ping node to \`media\`, or write isolation: hold`;
  problems.error(place(...path), "yaml.no-quorum", message);
}
