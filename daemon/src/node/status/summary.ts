// Whether clients are served. The first line of the status, its exit code, the web UI, the metrics and the alerts all show this one value.
import { isProblem } from "../problems/problems.js";
import { namesAre } from "./forecast.js";
import type { StatusDocument, Summary } from "./status-schema.js";

type Seen = Pick<StatusDocument, "node" | "nodes" | "alerts" | "groups" | "record" | "isolation">;

export function summaryOf(status: Seen): Summary {
  const { node, alerts = [], groups } = status;
  const aboutOf = (chosen: typeof alerts): string[] => [...new Set(chosen.flatMap(({ about }) => about))];
  const wanted = new Set(groups.flatMap(({ key, copyOf = key, disabledBy }) => (disabledBy ? [] : copyOf)));
  const down = aboutOf(alerts.filter(({ level }) => level === "outage"));
  const others = [...wanted].filter((name) => !down.includes(name));
  const unseen = votedElsewhere(status)
    ? others
    : aboutOf(alerts.filter((one) => isProblem(one, "group-unseen")));
  const unmonitored = unmonitoredIn(status).filter((name) => others.includes(name) && !unseen.includes(name));
  const served = others.filter((name) => !unseen.includes(name) && !unmonitored.includes(name));
  const isPartial = status.nodes.some(isUnreachable) && status.isolation?.serves === false;
  const sentences = [
    down.length > 0 && `${namesAre(down)} down${isPartial ? `, as far as ${node} can see` : ""}.`,
    unseen.length > 0 && `${node} cannot see whether ${namesAre(unseen)} served.`,
    unmonitored.length > 0 && `${namesAre(unmonitored)} not monitored.`,
    served.length > 0 && `${namesAre(served)} served.`,
    wanted.size === 0 &&
      down.length === 0 &&
      (groups.length > 0 ? "All groups are disabled." : "The cluster has no group."),
  ];
  const states = [
    ["outage", down],
    ["unknown", unseen],
    ["not-monitored", unmonitored],
    ["degraded", alerts],
  ] as const;
  const [state = "served"] = states.find(([, those]) => those.length > 0) ?? [];
  return { state, text: sentences.filter(Boolean).join(" "), down, unmonitored };
}

/** Groups in maintenance, those that run on a node in maintenance, and those whose checks give no answer. */
function unmonitoredIn({ groups, record }: Seen): string[] {
  const { maintenance = [], modes = {} } = record ?? {};
  const names = groups.flatMap(({ key, copyOf: name = key, owner, resources }) => {
    const isMaintained =
      maintenance === "cluster" || maintenance.includes(name) || modes[owner ?? ""] === "maintenance";
    return isMaintained || resources.some(({ inDoubt }) => inDoubt === true) ? name : [];
  });
  return [...new Set(names)];
}

/** A node that was not stopped, and of which nothing is known. */
export const isUnreachable = ({ kind, state, reason }: Seen["nodes"][number]): boolean =>
  kind === "normal" && (state === "init" || (state === "dead" && reason !== "stopped"));

/** The quorum has given its vote to a node that this one cannot reach, and has named it in `reason`. */
export function votedElsewhere({
  isolation,
}: Pick<Seen, "isolation">): { name: string; reason?: string | undefined } | undefined {
  if (isolation === undefined || isolation.serves) return undefined;
  return isolation.quorum.find(({ answer, reason }) => answer === "denied" && reason !== undefined);
}
