// Writes an event when a problem appears in the status and when it has gone, so that receivers of alerts get the same list as `systole status`.
import { logEvent, newEvent } from "@systole/core/events";
import type { DaemonContext } from "../../node/peers/service.js";
import { isProblem } from "../../node/problems/problems.js";
import { isOfOneNode } from "../../node/status/alerts.js";
import { statusDocument } from "../../node/status/status-document.js";
import type { Alert, StatusDocument } from "../../node/status/status-schema.js";
import type { Source } from "./source.js";

const EVERY_MS = 5000;
/** A problem, or its end, is reported after this many examinations in a row. An ordinary start or failover is over sooner. */
const ROUNDS = 3;
/** Quorums are checked in every twelfth round, because each check of a witness may be charged for. */
const QUORUM_ROUNDS = 12;

interface Known {
  readonly alert: Alert;
  readonly isReported: boolean;
  /** The examinations in a row that contradict `isReported`. */
  rounds: number;
}

export function problemEvents({
  handle,
  log,
  model,
}: Pick<DaemonContext, "handle" | "log" | "model">): Source {
  const known = new Map<string, Known>();
  let round = 0;
  const report = ({ level, name, about, text, advice }: Alert, isThere: boolean): void => {
    if (!isThere) logEvent(log, newEvent("problem.gone", { problem: name, about, text }));
    else
      logEvent(
        log,
        newEvent(
          "problem.found",
          { problem: name, about, text, advice },
          level === "outage" ? "error" : "warn",
        ),
      );
  };
  return {
    everyMs: EVERY_MS,
    async examine() {
      round += 1;
      if (round % ROUNDS === 0) {
        const isSilent = handle.status().quorums?.some(({ answers }) => !answers) === true;
        await handle.look({ onlyDisks: !isSilent && round % QUORUM_ROUNDS !== ROUNDS });
      }
      const status = statusDocument(handle.status());
      const present = new Map(status.alerts?.filter(lasts).map((alert) => [identityOf(alert), alert]));
      for (const [identity, alert] of present)
        if (!known.has(identity) && (isOfOneNode(alert) || isFirstLiving(status, model().nodes)))
          known.set(identity, { alert, isReported: false, rounds: 0 });
      for (const [identity, one] of known) {
        const alert = present.get(identity);
        one.rounds = (alert !== undefined) === one.isReported ? 0 : one.rounds + 1;
        if (one.rounds === ROUNDS) {
          report(alert ?? one.alert, alert !== undefined);
          known.set(identity, { alert: alert ?? one.alert, isReported: alert !== undefined, rounds: 0 });
        }
        if (alert === undefined && known.get(identity)?.isReported === false) known.delete(identity);
      }
      return {};
    },
  };
}

/** Of the nodes that hear each other, the first in the configuration reports the problems of the cluster. */
function isFirstLiving({ node, nodes }: StatusDocument, order: readonly string[]): boolean {
  const before = order.slice(0, order.indexOf(node));
  return nodes.every(({ name, state }) => state !== "active" || !before.includes(name));
}

/** A move that takes too long becomes an outage. */
function lasts(alert: Alert): boolean {
  return !isProblem(alert, "group-moving");
}

/** The text may change while the problem lasts. */
function identityOf({ level, name, about, text }: Alert): string {
  return JSON.stringify([level, name, about.length > 0 ? about : text.replaceAll(/\d+/g, "")]);
}
