// Schema of `alerts` in systole.yaml.
import { PUBLIC_EVENTS } from "@systole/core/events";
import type { z } from "zod";
import type { SchemaParts } from "../../node/config/feature-settings.js";
import { ALERT_KINDS, WEBHOOK_FORMATS } from "./alert-events.js";
import { webhookProblem } from "./webhook-url.js";

const ALERTS_YAML_LIMITS = { alerts: 16, recipients: 16, events: 64, variables: 64, headers: 16 } as const;
const MAX_TIMEOUT_MS = 600_000;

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
function eventAdvice(word: unknown, { nearestWord }: SchemaParts): string {
  const nearest = typeof word === "string" ? nearestWord(word, EVENTS) : undefined;
  const known = `write ${ALERT_KINDS.join(", ")}, or the name of an event from docs/events.md`;
  return nearest === undefined ? known : `did you mean "${nearest}"?`;
}

function fileSchema({ z, mapping }: SchemaParts) {
  return mapping({
    file: z
      .string(FILE)
      .startsWith("/", FILE)
      .describe("Full path of a file with the text, readable only by root, e.g. `/etc/ha.d/webhook.url`."),
  });
}

function webhookKeys(parts: SchemaParts) {
  const { z, MAPPING } = parts;
  const File = fileSchema(parts);
  return {
    webhook: z
      .union([z.string().refine((text) => webhookProblem(text) === undefined, URL_TEXT), File], URL_TEXT)
      .optional()
      .describe("URL that gets each message by POST, e.g. `https://example.com/hook`."),
    format: z
      .enum(WEBHOOK_FORMATS, `write one of ${WEBHOOK_FORMATS.join(", ")}`)
      .optional()
      .describe("What the webhook expects, e.g. `slack`. Default: `json`."),
    headers: z
      .record(
        z.string().regex(/^[A-Za-z0-9_-]{1,100}$/, "write the name of a header, such as `Authorization`"),
        z.union([z.string().regex(/^[ -~]{1,4000}$/, HEADER), File], HEADER),
        MAPPING,
      )
      .refine(
        (all) => Object.keys(all).length <= ALERTS_YAML_LIMITS.headers,
        `at most ${ALERTS_YAML_LIMITS.headers} headers`,
      )
      .optional()
      .describe("Further headers of the webhook, e.g. `{ Authorization: { file: /etc/ha.d/token } }`."),
  };
}

/** The keys that name the receiver. */
function receiverKeys(parts: SchemaParts) {
  const { z, LIST, MAPPING } = parts;
  const File = fileSchema(parts);
  return {
    program: z
      .string(PROGRAM)
      .startsWith("/", PROGRAM)
      .optional()
      .describe(
        "Full path of a program, e.g. `/usr/local/lib/alert.sh`. It finds the event in its environment.",
      ),
    recipients: z
      .array(z.string(RECIPIENT).regex(/^[^\p{Cc}]{1,1000}$/u, RECIPIENT), LIST)
      .min(1, "name at least one recipient, or delete the key")
      .max(ALERTS_YAML_LIMITS.recipients, `at most ${ALERTS_YAML_LIMITS.recipients} recipients`)
      .optional()
      .describe("The program runs once for each, and interprets it, e.g. `[ops@example.com]`."),
    ...webhookKeys(parts),
    mail: z
      .string(MAIL)
      .regex(/^[\w.+=][\w.+=-]{0,63}(@[A-Za-z0-9.-]{1,255})?$/, MAIL)
      .optional()
      .describe("Address that gets a mail through the sendmail of this machine, e.g. `ops@example.com`."),
    with: z
      .record(
        z.string().regex(/^[A-Za-z_][A-Za-z0-9_]{0,99}$/, "write the name of an environment variable"),
        z.union([z.union([z.string(), z.number(), z.boolean()]).transform(String), File], VARIABLE),
        MAPPING,
      )
      .refine(
        (all) => Object.keys(all).length <= ALERTS_YAML_LIMITS.variables,
        `at most ${ALERTS_YAML_LIMITS.variables} variables`,
      )
      .optional()
      .describe(
        "Further environment variables of the program, e.g. `{ email_sender: systole@example.com }`. Pacemaker calls them instance attributes.",
      ),
  };
}

export function alertsSchema(parts: SchemaParts) {
  const { z, mapping, duration, LIST } = parts;
  const Alert = mapping({
    ...receiverKeys(parts),
    on: z
      .array(
        z
          .string()
          .refine((word) => EVENTS.includes(word), { error: ({ input }) => eventAdvice(input, parts) }),
        LIST,
      )
      .min(1, "name at least one event, or delete the key")
      .max(ALERTS_YAML_LIMITS.events, `at most ${ALERTS_YAML_LIMITS.events} events`)
      .optional()
      .describe(
        "What to report: `incident`, `node`, `fencing`, `resource`, `problem`, `attribute`, or names of events, e.g. `[node, group.claimed]`. Default: `incident` for mail and for a webhook with `format`; `node`, `fencing` and `resource` for a program; all four for another webhook.",
      ),
    timeout: duration({ leastMs: 1000 })
      .refine((ms) => ms <= MAX_TIMEOUT_MS, "write at most `10m`")
      .optional()
      .describe("Time limit of one attempt. Default: `30s`."),
  })
    .refine(
      ({ program, webhook, mail }) =>
        [program, webhook, mail].filter((one) => one !== undefined).length === 1,
      "write exactly one of `program`, `webhook` and `mail` in each entry",
    )
    .refine(
      ({ program, recipients, with: variables }) =>
        program !== undefined || (recipients === undefined && variables === undefined),
      "only a program can have `recipients` and `with`; write one entry for each webhook and mail address",
    )
    .refine(
      ({ webhook, format, headers }) => webhook !== undefined || (format ?? headers) === undefined,
      "only a webhook can have `format` and `headers`",
    );

  return z
    .array(Alert, LIST)
    .max(ALERTS_YAML_LIMITS.alerts, `at most ${ALERTS_YAML_LIMITS.alerts} entries`)
    .describe(
      "Programs, webhooks and mail addresses that are told of events, e.g. `[{ mail: ops@example.com }]`. Alert agents of Pacemaker work unchanged.",
    );
}

export type AlertsYaml = z.infer<ReturnType<typeof alertsSchema>>;
