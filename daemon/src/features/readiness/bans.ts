// Finds groups that would run nowhere without their node, while operators have banned groups from nodes. A ban is easily forgotten.
import type { DaemonContext } from "../../node/peers/service.js";
import { newAlert } from "../../node/problems/problems.js";
import type { Source } from "./source.js";

const EVERY_MS = 2000;

export function bans({ handle }: Pick<DaemonContext, "handle">): Source {
  /** Copies stay on their nodes, so of a clone only the promotion can be lost. */
  const lostWith = (node: string, clones: ReadonlySet<string | undefined>): readonly string[] => {
    const plan = handle.planRequest({ kind: "record", change: { kind: "mode", node, mode: "standby" } });
    const actions = plan !== undefined && "actions" in plan ? plan.actions : [];
    const groupsOf = (...kinds: readonly string[]): readonly string[] =>
      actions.flatMap(({ kind, group = [] }) => (kinds.includes(kind) ? group : []));
    const taken = new Set(groupsOf("start", "promote"));
    const ended = [...groupsOf("stop").filter((group) => !clones.has(group)), ...groupsOf("demote")];
    return ended.filter((group) => !taken.has(group));
  };
  return {
    everyMs: EVERY_MS,
    isCostly: true,
    async examine() {
      const { record, groups } = handle.status().policy;
      if (record?.wishes.some(({ kind }) => kind === "ban") !== true) return {};
      const clones = new Set(groups.map(({ copyOf }) => copyOf));
      const alerts = [...new Set(groups.flatMap(({ owner = [] }) => owner))].flatMap((node) => {
        const lost = lostWith(node, clones);
        const reason = `no node would serve ${lost.join(", ")} if ${node} failed`;
        return lost.length === 0 ? [] : newAlert("no-spare", lost, { reason });
      });
      return { alerts };
    },
  };
}
