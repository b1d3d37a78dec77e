// Schema of `resources` in systole.yaml: their agents, and the rules for monitoring and recovery.
import { hostAndPort, httpUrl, statusPattern } from "@systole/sdk/node";
import { z } from "zod";
import { codesText } from "./monitor-request.js";
import {
  duration,
  LIST,
  mapping,
  MAPPING,
  NAME,
  PARAMETER,
  Parameter,
  MAX_ARGUMENTS,
} from "./schema-parts.js";

const ON_FAIL = ["restart", "move", "stop", "ignore", "fence"] as const;

const Monitor = mapping({
  every: duration({ leastMs: 100, zero: "never" })
    .optional()
    .describe(
      "Pause between two checks of a running resource, e.g. `10s`. `0s`: the resource is not monitored.",
    ),
  promoted: duration({ leastMs: 100, zero: "never" })
    .optional()
    .describe(
      "Pause between two checks while the resource is promoted, e.g. `5s`. Default: that of `every`.",
    ),
  grace: duration({ leastMs: 100, zero: "none" })
    .optional()
    .describe(
      "How long checks may go on timing out before the resource has failed, e.g. `30s`. `0s`: the first check that does not succeed decides.",
    ),
});

const URL_FORM = "write an http or https URL without a password, such as `http://127.0.0.1/health`";
const TCP_FORM = "write a host and a port, such as `127.0.0.1:5432`";
const STATUS_FORM = "write codes and classes, such as `200` or `[204, 3xx]`";
const BODY_FORM = "write the text in quotation marks";
const Code = z.union([z.string(), z.int()], STATUS_FORM);

const ResourceMonitor = mapping({
  ...Monitor.shape,
  http: z
    .string(URL_FORM)
    .refine((text) => httpUrl(text) !== undefined, URL_FORM)
    .optional()
    .describe("Page that must answer after a start and at each check, e.g. `http://127.0.0.1/health`."),
  "expect-status": z
    .union([Code, z.array(Code)], STATUS_FORM)
    .refine((codes) => statusPattern(codesText(codes)) !== undefined, STATUS_FORM)
    .optional()
    .describe("Status codes of `http` that count as success, e.g. `[204, 3xx]`. Default `[2xx, 3xx]`."),
  "expect-body": z
    .string(BODY_FORM)
    .min(1, BODY_FORM)
    .optional()
    .describe("Text that must occur in the first 64 KiB of the page of `http`, e.g. `ready`."),
  tcp: z
    .string(TCP_FORM)
    .refine((text) => hostAndPort(text) !== undefined, TCP_FORM)
    .optional()
    .describe("Port that must accept a connection after a start and at each check, e.g. `127.0.0.1:5432`."),
})
  .refine(({ http, tcp }) => http === undefined || tcp === undefined, "write either `http` or `tcp`")
  .refine(
    (monitor) =>
      monitor.http !== undefined || (monitor["expect-status"] ?? monitor["expect-body"]) === undefined,
    "`expect-status` and `expect-body` apply to a page; add `http: URL`",
  );

const Timeouts = mapping({
  start: duration({ leastMs: 1 }).optional().describe("Time limit of a start, e.g. `60s`."),
  stop: duration({ leastMs: 1 }).optional().describe("Time limit of a stop, e.g. `60s`."),
  promote: duration({ leastMs: 1 }).optional().describe("Time limit of a promotion, e.g. `60s`."),
  demote: duration({ leastMs: 1 }).optional().describe("Time limit of a demotion, e.g. `60s`."),
  monitor: duration({ leastMs: 1 })
    .optional()
    .describe("Time limit of a check of the running resource, e.g. `20s`."),
});

/** The rules of one resource; below `defaults`, those of all resources. */
export const rules = {
  monitor: Monitor.optional().describe("How a running resource is monitored, e.g. `{ every: 10s }`."),
  timeouts: Timeouts.optional().describe("Time limits of the agent's operations, e.g. `{ start: 60s }`."),
  "on-fail": z
    .enum(ON_FAIL, `write one of: ${ON_FAIL.join(", ")}`)
    .optional()
    .describe(
      "Reaction to the failure of a running resource: `restart` it in place, `move` the group to another node, `stop` the group, `ignore` the failure, or `fence` this node.",
    ),
  "migration-threshold": z
    .int("write a whole number")
    .min(0, "write 1 or more, or 0 for never")
    .max(1000, "write at most 1000")
    .optional()
    .describe(
      "Number of failures on a node after which the group moves to another node, e.g. `3`. 0: it never moves because of failures.",
    ),
  "failure-timeout": duration({ leastMs: 1000, zero: "never" })
    .optional()
    .describe(
      "Time after the last failure on a node when its failures no longer count, e.g. `10m`. `0s`: they count until an operator runs `systole cleanup`.",
    ),
};

const ParameterFile = mapping({
  file: z
    .string("write the path of a file")
    .min(1, "write the path of a file")
    .describe(
      "File with the value, which other users cannot read, e.g. `db.password`. A relative path starts at this file.",
    ),
});
const ParameterOrFile = z
  .union([z.string(), z.number(), z.boolean(), ParameterFile], `${PARAMETER}, or \`{ file: PATH }\``)
  .transform((value) => (typeof value === "object" ? value : String(value)));

export const Resource = mapping({
  agent: z
    .string(NAME)
    .min(1, NAME)
    .optional()
    .describe(
      "Agent that starts, stops and monitors the resource: `ipaddr`, `nginx`, `haproxy`, a class and a name (`ocf:heartbeat:Filesystem`, `systemd:postgresql@15-main`, `lsb:apache2`, `heartbeat:drbddisk`), or an agent of a plugin. Without it, the name of the resource is read as in haresources.",
    ),
  arguments: z
    .array(Parameter, LIST)
    .max(MAX_ARGUMENTS, `at most ${MAX_ARGUMENTS} arguments`)
    .optional()
    .describe(
      "Arguments for an agent that has no named parameters, in this order, e.g. `[r0]`. For `ipaddr`, the address: `[192.0.2.10/24/eth0]`.",
    ),
  parameters: z
    .record(z.string(), ParameterOrFile, MAPPING)
    .optional()
    .describe(
      "Named parameters for the agent, e.g. `{ drain: 5s }`. The agent receives each value as it is written here. For an OCF agent, `{ file: db.password }` keeps a secret value out of this file.",
    ),
  handover: z
    .boolean("write true or false")
    .optional()
    .describe(
      "`true`: the resource may run on two nodes for a moment, so that a planned move cuts no connection. Never set it for a disk or a database. Default: `true` for addresses and for the agents `nginx` and `haproxy`.",
    ),
  ...rules,
  monitor: ResourceMonitor.optional().describe(
    "How the running resource is monitored, e.g. `{ every: 10s, http: http://127.0.0.1/health }`.",
  ),
});

export type ResourceYaml = z.infer<typeof Resource>;
export type ResourceRules = Omit<ResourceYaml, "parameters" | "agent" | "arguments" | "handover">;
