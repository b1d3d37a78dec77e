// Schema of `alerts` in systole.yaml.
import { nearestWord } from "@systole/sdk";
import { PUBLIC_EVENTS, type SchemaParts } from "@systole/sdk/daemon";
import type { InferOutput } from "valibot";
import { ALERT_KINDS, WEBHOOK_FORMATS } from "./alert-events.js";
import { webhookProblem } from "./webhook-url.js";

const ALERTS_YAML_LIMITS = { alerts: 16, recipients: 16, events: 64, variables: 64, headers: 16 } as const;

const ABSOLUTE = /^\/.*/;
const PROGRAM = "write the full path of a program, such as `/usr/local/lib/alert.sh`";
const FILE = "write the full path of a file that only root can read";
const URL_TEXT =
  "write a URL such as `https://example.com/hook`, or `{ file: /path }` if it contains a secret";
const MAIL = "write one mail address, such as `ops@example.com`";
const RECIPIENT = "write text without control characters, at most 1000 characters";
const EVENTS = [...ALERT_KINDS, ...PUBLIC_EVENTS];
const HEADER = "write printable ASCII characters, or `{ file: /path }` for a secret";
const VARIABLE = "write text, a number, true, false, or `{ file: /path }` for a secret";

/** Names what was probably meant. */
function eventAdvice(word: unknown): string {
  const nearest = typeof word === "string" ? nearestWord(word, EVENTS) : undefined;
  const known = `write ${ALERT_KINDS.join(", ")}, or the name of an event from docs/reference/events.md`;
  return nearest === undefined ? known : `did you mean "${nearest}"?`;
}

function fileSchema({ described, mapping, text }: SchemaParts) {
  return mapping({
    file: described(
      text(FILE, ABSOLUTE),
      "Full path of a file with the text, readable only by root, e.g. `/etc/ha.d/webhook.url`.",
    ),
  });
}

function webhookKeys(parts: SchemaParts) {
  const { atMost, oneOf, optional, pipe, table, text, union } = parts;
  const File = fileSchema(parts);
  return {
    webhook: optional(
      union([text(URL_TEXT, (url) => webhookProblem(url) === undefined), File], URL_TEXT),
      "URL that gets each message by POST, e.g. `https://example.com/hook`.",
    ),
    format: optional(
      oneOf(WEBHOOK_FORMATS, `write one of ${WEBHOOK_FORMATS.join(", ")}`),
      "What the webhook expects, e.g. `slack`. Default: `json`.",
    ),
    headers: optional(
      pipe(
        table(
          union([text(HEADER, /^[ -~]{1,4000}$/), File], HEADER),
          text(undefined, /^[A-Za-z0-9_-]{1,100}$/),
        ),
        atMost(ALERTS_YAML_LIMITS.headers, "headers"),
      ),
      "Further headers of the webhook, e.g. `{ Authorization: { file: /etc/ha.d/token } }`.",
    ),
  };
}

/** The keys that name the receiver. */
function receiverKeys(parts: SchemaParts) {
  const { atMost, list, optional, Parameter, pipe, table, text, union } = parts;
  const File = fileSchema(parts);
  return {
    program: optional(
      text(PROGRAM, ABSOLUTE),
      "Full path of a program, e.g. `/usr/local/lib/alert.sh`. It finds the event in its environment.",
    ),
    recipients: optional(
      list(
        text(RECIPIENT, /^[^\p{Cc}]{1,1000}$/u),
        ALERTS_YAML_LIMITS.recipients,
        "recipients",
        "name at least one recipient, or delete the key",
      ),
      "The program runs once for each, and interprets it, e.g. `[ops@example.com]`.",
    ),
    ...webhookKeys(parts),
    mail: optional(
      text(MAIL, /^[\w.+=][\w.+=-]{0,63}(@[A-Za-z0-9.-]{1,255})?$/),
      "Address that gets a mail through the sendmail of this machine, e.g. `ops@example.com`.",
    ),
    with: optional(
      pipe(
        table(union([Parameter, File], VARIABLE), text(undefined, /^[A-Za-z_][A-Za-z0-9_]{0,99}$/)),
        atMost(ALERTS_YAML_LIMITS.variables, "variables"),
      ),
      "Further environment variables of the program, e.g. `{ email_sender: systole@example.com }`. Pacemaker calls them instance attributes.",
    ),
  };
}

export function alertsSchema(parts: SchemaParts) {
  const { check, described, duration, list, mapping, optional, pipe, text } = parts;
  const Alert = pipe(
    mapping({
      ...receiverKeys(parts),
      on: optional(
        list(
          text(
            ({ input }) => eventAdvice(input),
            (word) => EVENTS.includes(word),
          ),
          ALERTS_YAML_LIMITS.events,
          "events",
          "name at least one event, or delete the key",
        ),
        "What to report: `incident`, `node`, `fencing`, `resource`, `problem`, `attribute`, `plugin`, or names of events, e.g. `[node, group.claimed]`. Default: `incident` for mail and for a webhook with `format`; `node`, `fencing` and `resource` for a program; those three and `incident` for another webhook.",
      ),
      timeout: optional(
        duration({ leastMs: 1000, most: "10m" }),
        "Time limit of one attempt. Default: `30s`.",
      ),
    }),
    check(
      ({ program, webhook, mail }) =>
        [program, webhook, mail].filter((one) => one !== undefined).length === 1,
      "write exactly one of `program`, `webhook` and `mail` in each entry",
    ),
    check(
      ({ program, recipients, with: variables }) =>
        program !== undefined || (recipients === undefined && variables === undefined),
      "only a program can have `recipients` and `with`; write one entry for each webhook and mail address",
    ),
    check(
      ({ webhook, format, headers }) => webhook !== undefined || (format ?? headers) === undefined,
      "only a webhook can have `format` and `headers`",
    ),
  );

  return described(
    list(Alert, ALERTS_YAML_LIMITS.alerts, "entries"),
    "Programs, webhooks and mail addresses that are told of events, e.g. `[{ mail: ops@example.com }]`. Alert agents of Pacemaker work unchanged. See docs/guides/monitoring.md.",
  );
}

export type AlertsYaml = InferOutput<ReturnType<typeof alertsSchema>>;
