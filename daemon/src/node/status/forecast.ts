// The forecast in the status, and its sentences.
import { groupBy } from "../../kit/group-by.js";
import { replicationBehind } from "./replication.js";
import type { Replication } from "./replication-schema.js";
import type { StatusDocument } from "./status-schema.js";

export type Forecast = NonNullable<StatusDocument["forecast"]>[number];
export type Risk = Forecast["risks"][number];
export type GroupRisk = Risk & { readonly group: string };

/** The forecast for which the peers were asked too. */
export interface JointForecast {
  readonly forecast?: readonly Forecast[] | undefined;
  /** Set if it is that of a peer, which hears copies that this node does not. */
  readonly replication?:
    | readonly Pick<Replication, "resource" | "primary" | "isFailoverSafe" | "why">[]
    | undefined;
}

/** A failover is safe only if the forecast says so of the replicated group, and of those that run with its primary. */
export function withForecast<Status extends Pick<StatusDocument, "replication">>(
  status: Status,
  { forecast: all, replication: ofPeer }: JointForecast,
): Status & Pick<StatusDocument, "forecast"> {
  if (all === undefined) return status;
  // Placement counts a copy as promoted before its server is the primary.
  const forecast = all.filter(({ group }) => {
    const behind = replicationBehind(group, status);
    return behind === undefined || behind.primary !== undefined;
  });
  const replication = status.replication?.map((own) => {
    const told = ofPeer?.find(
      ({ resource, primary }) => resource === own.resource && primary === own.primary,
    );
    const one =
      told?.primary === undefined ? own : { ...own, isFailoverSafe: told.isFailoverSafe, why: told.why };
    const groups = [one.group, ...one.boundGroups];
    const risk = risksIn(forecast).find(
      ({ group, without }) => without === one.primary && groups.includes(group),
    );
    if (risk === undefined || !one.isFailoverSafe) return one;
    return {
      ...one,
      isFailoverSafe: false,
      why: risk.group === one.group ? risk.why : `${risk.group} could not follow, because ${risk.why}`,
    };
  });
  return { ...status, ...(replication && { replication }), forecast };
}

export function risksIn(forecast: readonly Forecast[] = []): GroupRisk[] {
  return forecast.flatMap(({ group, risks }) => risks.map((risk) => ({ group, ...risk })));
}

export interface RiskWords {
  readonly groups: string[];
  /** `If alpha fails, web stops` */
  readonly what: string;
  readonly why: string;
  readonly text: string;
}

/** One entry for the groups that have the same risk. */
export function riskSentences(risks: readonly GroupRisk[]): readonly RiskWords[] {
  return [...groupBy(risks, ({ without, why }) => `${without} ${why}`).values()].map((alike) => {
    const [{ without, why }] = alike;
    const groups = alike.map(({ group }) => group);
    const what = `If ${without} fails, ${namesText(groups)} ${groups.length > 1 ? "stop" : "stops"}`;
    return { groups, what, why, text: `${what}. Reason: ${why}.` };
  });
}

/** The first names, and the number of further ones. */
export function namesText(names: readonly string[], most = 5): string {
  const more = names.length - most;
  const shown = more > 0 ? [...names.slice(0, most), `${more} more`] : names;
  return shown.length > 1 ? `${shown.slice(0, -1).join(", ")} and ${shown.at(-1)}` : shown.join("");
}

/** The beginning of a sentence: `web is`, or `web and db are`. */
export function namesAre(names: readonly string[]): string {
  return `${namesText(names)} ${names.length > 1 ? "are" : "is"}`;
}
