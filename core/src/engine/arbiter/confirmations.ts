// Which claim an arbiter confirms. A node starts a group only when every living node has confirmed its claim, and two nodes that do not reach each other
// may both hear the arbiter. So it stays with a claim until the owner has given it up, or is no longer heard.
import type { GroupReport, NodeReport } from "../ownership/claim-report.js";

type Groups = NodeReport["groups"];

/** `reports`: by node that the arbiter hears. A group that none of them has is forgotten. */
export function confirmedGroups(before: Groups, reports: ReadonlyMap<string, NodeReport>): Groups {
  const confirmed = new Map<string, GroupReport>();
  for (const { groups } of reports.values())
    for (const key of groups.keys()) {
      if (confirmed.has(key)) continue;
      const said = new Map([...reports].map(([node, report]) => [node, report.groups.get(key)]));
      const chosen = choose(before.get(key), said);
      if (chosen !== undefined) confirmed.set(key, asStopped(chosen));
    }
  return confirmed;
}

function choose(
  held: GroupReport | undefined,
  said: ReadonlyMap<string, GroupReport | undefined>,
): GroupReport | undefined {
  const { owner = "", epoch = 0 } = held?.claim ?? {};
  const ofOwner = said.get(owner);
  // The owner may be about to learn of its claim, from this very confirmation.
  if (said.has(owner) && (ofOwner?.claim.epoch ?? 0) < epoch) return held;
  if (ofOwner?.claim.owner === owner) return ofOwner;
  const offers = [...said].flatMap(([node, report]) =>
    report === undefined ? [] : { report, runs: report.claim.owner === node && report.state !== "stopped" },
  );
  const [best] = offers.toSorted(
    (one, other) =>
      Number(other.runs) - Number(one.runs) || other.report.claim.epoch - one.report.claim.epoch,
  );
  // The owner of a higher claim may have fallen silent before any other node has heard of it.
  return best === undefined || best.report.claim.epoch < epoch ? held : best.report;
}

function asStopped({ claim, down, why, reason }: GroupReport): GroupReport {
  const untouched = {
    state: "stopped",
    failed: false,
    exhausted: false,
    fence: false,
    failures: [],
  } as const;
  return { ...untouched, claim, down, why, ...(down && reason !== undefined && { reason }) };
}
