// The service `forecast`: what it would cost to take nodes away. Every command that does so asks it first.
import type { GroupForecast, Loss } from "@systole/core";
import type { Clock } from "@systole/core/ports";
import * as v from "valibot";
import { groupBy } from "../../kit/group-by.js";
import { namesText, type Risk, riskSentences } from "../status/forecast.js";
import type { Replication } from "../status/replication-schema.js";
import { type SwitchoverCost, switchoverCosts, switchoverText } from "../status/switchover-costs.js";
import type { Service } from "./service.js";
import { jointForecaster } from "./local-views.js";

/** Each spare costs one placement. In a large cluster those that are not examined in this time are left to the status. */
const SPARES_MS = 300;
/** Enough to find out that a witness is silent. */
const LOOK_MS = 2200;

const Losses = v.pipe(
  v.array(
    v.variant("how", [
      v.object({
        how: v.picklist(["lost", "stopped", "deleted", "standby", "maintenance"]),
        name: v.string(),
      }),
      v.object({ how: v.picklist(["ban", "ban-promotion"]), name: v.string(), group: v.string() }),
    ]),
  ),
  v.maxLength(100),
);

export interface Cost {
  /** `service`: groups would stop. `commits`: no other replica may have them. `spare`: groups would no longer survive the loss of another node. */
  readonly of: "service" | "commits" | "spare" | SwitchoverCost["of"];
  readonly cause: Risk["cause"];
  readonly groups: readonly string[];
  readonly text: string;
}

/** Answers with a list of `Cost`. Null: the policy cannot tell. */
export const forecastService: Service<readonly Loss[]> = {
  input: Losses,
  forReaders: () => true,
  async answer(losses, context): Promise<unknown> {
    const { self, forecasts, replication = [] } = context.handle.status();
    const forecaster = await jointForecaster(context, LOOK_MS);
    if (forecasts === undefined || forecaster === undefined) return null;
    const peer = context.from === self ? forecaster.betterPlaced : undefined;
    const answer =
      peer === undefined
        ? undefined
        : await context.call(peer, "forecast", losses, { timeoutMs: 2 * LOOK_MS });
    return answer?.ok === true
      ? answer.value
      : costsOf(context.machine.clock, losses, replication, (all) => forecasts.after(forecaster, all));
  },
};

async function costsOf(
  clock: Clock,
  losses: readonly Loss[],
  replication: readonly Replication[],
  forecastAfter: (losses: readonly Loss[]) => Promise<readonly GroupForecast[]>,
): Promise<readonly Cost[]> {
  const untilMs = clock.nowMs() + SPARES_MS;
  const taken = losses.map(({ name }) => name);
  const after = await forecastAfter(losses);
  // A copy that is only stopped keeps its commits, and no other is promoted without them.
  const takesData = losses.some(({ how }) => how === "deleted" || how === "lost");
  const costs = [
    ...directCosts(after, taken.join(" and ")).filter(({ of }) => of !== "commits" || takesData),
    ...replication.flatMap((one) => ofSwitchover(one, after)),
  ];
  // The quorum of the smaller cluster is another one, which `node delete` describes.
  if (losses.some(({ how }) => how === "deleted")) return costs;
  const served = new Set(after.flatMap(({ group, nodes }) => (nodes.length > 0 ? group : [])));
  for (const without of new Set(after.flatMap(({ nodes }) => nodes))) {
    const next = { how: "lost", name: without } as const;
    const risks = stopped(await forecastAfter([...losses, next])).filter(({ group }) => served.has(group));
    const known = risks.length === 0 ? [] : stopped(await forecastAfter([next]));
    const added = risks.filter(
      ({ group, cause }) => !known.some((one) => one.group === group && one.cause === cause),
    );
    for (const [cause, alike] of groupBy(added, (one) => one.cause))
      for (const { groups, why } of riskSentences(alike.map((one) => ({ ...one, without })))) {
        const text = `afterwards a failure of ${without} stops ${namesText(groups)}, because ${why}`;
        costs.push({ of: "spare", cause, groups, text });
      }
    if (clock.nowMs() > untilMs) break;
  }
  return costs;
}

function ofSwitchover(replication: Replication, after: readonly GroupForecast[]): readonly Cost[] {
  const { group } = replication;
  const { nodes = [] } = after.find((one) => one.group === group) ?? {};
  return switchoverCosts(replication, nodes).map((cost) => ({
    of: cost.of,
    cause: "copies",
    groups: [group],
    text: switchoverText(group, cost),
  }));
}

/** The groups that are served now, and would not be. */
function stopped(forecast: readonly GroupForecast[]) {
  return forecast.flatMap(({ group, servedBy, blocker }) =>
    blocker && servedBy.length > 0 ? { group, ...blocker } : [],
  );
}

function directCosts(after: readonly GroupForecast[], nodes: string): Cost[] {
  const ofService = [...groupBy(stopped(after), ({ why }) => why).values()].map((alike): Cost => {
    const [{ cause, why }] = alike;
    const groups = alike.map(({ group }) => group);
    return {
      of: "service",
      cause,
      groups,
      text: `without ${nodes} no other node can serve ${namesText(groups)}: ${why}`,
    };
  });
  const ofCommits = after.flatMap(({ group, mayLose }): Cost[] =>
    mayLose === undefined
      ? []
      : [
          {
            of: "commits",
            cause: "copies",
            groups: [group],
            text: `without ${nodes} the other replicas of ${group} may lack ${mayLose}`,
          },
        ],
  );
  return [...ofService, ...ofCommits];
}
