// Turns `alerts` of systole.yaml into the receivers of the model, and checks it against this machine.
import { basename, dirname } from "node:path";
import type { AlertReceiver } from "@systole/core";
import type { Machine } from "../../node/config/local-machine.js";
import type { Problems } from "../../node/config/problem.js";
import type { SystoleSettings } from "../../node/config/systole-yaml/parse-systole-yaml.js";
import { DEFAULT_KINDS } from "./alert-events.js";
import type { AlertsYaml } from "./schema.js";

/** Of Pacemaker too. */
const DEFAULT_TIMEOUT_MS = 30_000;

/** The program by which every mail server takes the mails of its own machine. */
export const SENDMAIL = "/usr/sbin/sendmail";

/** One receiver for each recipient. */
export function alertReceivers(alerts: AlertsYaml = []): readonly AlertReceiver[] {
  return alerts.flatMap((alert) => {
    const rest = { on: alert.on ?? DEFAULT_KINDS, timeoutMs: alert.timeout ?? DEFAULT_TIMEOUT_MS };
    return targetsOf(alert).map((to) => ({ to, ...rest }));
  });
}

function targetsOf(alert: AlertsYaml[number]): readonly AlertReceiver["to"][] {
  const { program, recipients = [undefined], webhook, mail, with: variables = {} } = alert;
  if (webhook !== undefined) return [{ kind: "webhook", url: webhook }];
  if (mail !== undefined) return [{ kind: "mail", address: mail }];
  if (program === undefined) return [];
  return recipients.map((recipient) => {
    return { kind: "program", program, variables, ...(recipient !== undefined && { recipient }) };
  });
}

/** Warnings only, because a cluster without a program for alerts still serves. */
export function checkAlerts(
  { settings, place }: SystoleSettings,
  machine: Pick<Machine, "isExecutableFile" | "namesIn">,
  problems: Problems,
): void {
  const tell = (at: readonly PropertyKey[], message: string): void =>
    problems.warning(place("alerts", ...at), "yaml.program-missing", message);
  for (const [position, { program, mail }] of (settings.alerts ?? []).entries()) {
    if (program !== undefined && !machine.isExecutableFile(program))
      tell(
        [position, "program"],
        machine.namesIn(dirname(program)).includes(basename(program))
          ? `${program} is not executable, so its alerts fail; run: chmod +x ${program}`
          : `this machine has no program ${program}, so its alerts fail; install it, or delete the entry`,
      );
    if (mail !== undefined && !machine.isExecutableFile(SENDMAIL))
      tell(
        [position, "mail"],
        `this machine has no ${SENDMAIL}, so no mail can be sent; install a mail server, or a relay such as msmtp-mta`,
      );
  }
}
