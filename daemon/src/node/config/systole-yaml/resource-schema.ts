// Schema of `resources` in systole.yaml: their agents, and the rules for monitoring and recovery.
import { hostAndPort, httpUrl, statusPattern } from "@systole/sdk/node";
import * as v from "valibot";
import { codesText } from "./monitor-request.js";
import {
  count,
  described,
  duration,
  Flag,
  integer,
  list,
  mapping,
  MAX_ARGUMENTS,
  NAME,
  oneOf,
  optional,
  PARAMETER,
  Parameter,
  table,
  text,
} from "./schema-parts.js";

const Monitor = mapping({
  every: optional(
    duration({ leastMs: 100, zero: "never" }),
    "Pause between two checks of a running resource, e.g. `10s`. `0s`: the resource is not monitored. Default `10s`.",
  ),
  promoted: optional(
    duration({ leastMs: 100, zero: "never" }),
    "Pause between two checks while the resource is promoted, e.g. `5s`. Default: that of `every`.",
  ),
  grace: optional(
    duration({ leastMs: 100, zero: "none" }),
    "How long checks may keep timing out before the resource has failed, e.g. `30s`. `0s`: the first check that does not succeed decides. Default `30s`.",
  ),
});

const URL_FORM = "write an http or https URL without a password, such as `http://127.0.0.1/health`";
const TCP_FORM = "write a host and a port, such as `127.0.0.1:5432`";
const STATUS_FORM = "write codes and classes, such as `200` or `[204, 3xx]`";
const BODY_FORM = "write the text in quotation marks";
const Code = v.union([v.string(), integer(STATUS_FORM)], STATUS_FORM);

const ResourceMonitor = v.pipe(
  mapping({
    ...Monitor.entries,
    http: optional(
      text(URL_FORM, (url) => httpUrl(url) !== undefined),
      "Page that must answer after a start and at each check, e.g. `http://127.0.0.1/health`.",
    ),
    "expect-status": optional(
      v.pipe(
        v.union([Code, v.array(Code)], STATUS_FORM),
        v.check((codes) => statusPattern(codesText(codes)) !== undefined, STATUS_FORM),
      ),
      "Status codes of `http` that count as success, e.g. `[204, 3xx]`. Default `[2xx, 3xx]`.",
    ),
    "expect-body": optional(
      text(BODY_FORM),
      "Text that must occur in the first 64 KiB of the page of `http`, e.g. `ready`.",
    ),
    tcp: optional(
      text(TCP_FORM, (target) => hostAndPort(target) !== undefined),
      "Port that must accept a connection after a start and at each check, e.g. `127.0.0.1:5432`.",
    ),
  }),
  v.check(({ http, tcp }) => http === undefined || tcp === undefined, "write either `http` or `tcp`"),
  v.check(
    (monitor) =>
      monitor.http !== undefined || (monitor["expect-status"] ?? monitor["expect-body"]) === undefined,
    "`expect-status` and `expect-body` apply to a page; add `http: URL`",
  ),
);

const Timeouts = mapping({
  start: optional(duration({ leastMs: 1 }), "Time limit of a start, e.g. `60s`. Default `60s`."),
  stop: optional(duration({ leastMs: 1 }), "Time limit of a stop, e.g. `60s`. Default `60s`."),
  promote: optional(duration({ leastMs: 1 }), "Time limit of a promotion, e.g. `60s`. Default `60s`."),
  demote: optional(duration({ leastMs: 1 }), "Time limit of a demotion, e.g. `60s`. Default `60s`."),
  monitor: optional(
    duration({ leastMs: 1 }),
    "Time limit of a check of the running resource, e.g. `20s`. Default `20s`.",
  ),
});

/** The rules of one resource; below `defaults`, those of all resources. */
export const rules = {
  monitor: optional(Monitor, "How a running resource is monitored, e.g. `{ every: 10s }`."),
  timeouts: optional(
    Timeouts,
    "Time limits of the agent's operations, e.g. `{ start: 60s }`. A limit that is not set is longer than its default if the service asks for that.",
  ),
  "on-fail": optional(
    oneOf(["restart", "move", "stop", "ignore", "fence"]),
    "Reaction to the failure of a running resource: `restart` it in place, `move` the group to another node, `stop` the group, `ignore` the failure, or `fence` this node. Default `restart`.",
  ),
  "migration-threshold": optional(
    count(0, 1000, "write 1 or more, or 0 for never"),
    "Number of failures on a node after which the group moves to another node, e.g. `3`. 0: it never moves because of failures. Default `3`.",
  ),
  "failure-timeout": optional(
    duration({ leastMs: 1000, zero: "never" }),
    "Time after the last failure on a node when its failures no longer count, e.g. `10m`. `0s`: they count until an operator runs `systole cleanup`. Default `10m`.",
  ),
};

const ParameterFile = mapping({
  file: described(
    text("write the path of a file"),
    "File with the value, which other users cannot read, e.g. `db.password`. A relative path starts at this file.",
  ),
});
const ParameterOrFile = v.union([Parameter, ParameterFile], `${PARAMETER}, or \`{ file: PATH }\``);

export const Resource = mapping({
  agent: optional(
    text(NAME),
    "Agent that starts, stops and monitors the resource: `ipaddr`, `nginx`, `haproxy`, a class and a name (`ocf:heartbeat:Filesystem`, `systemd:postgresql@15-main`, `lsb:apache2`, `heartbeat:drbddisk`), or an agent of a plugin. Without it, the name of the resource is read as in haresources.",
  ),
  arguments: optional(
    list(Parameter, MAX_ARGUMENTS, "arguments"),
    "Arguments for an agent that has no named parameters, in this order, e.g. `[r0]`. For `ipaddr`, the virtual IP: `[192.0.2.10/24/eth0]`.",
  ),
  parameters: optional(
    table(ParameterOrFile),
    "Named parameters for the agent, e.g. `{ drain: 5s }`. The agent receives each value as it is written here. For an OCF agent, and for that of a plugin which says so, `{ file: db.password }` keeps a secret value out of this file. See docs/reference/ocf-agents.md#parameters-from-files.",
  ),
  handover: optional(
    Flag,
    "`true`: the resource may run on two nodes for a moment, so that a switchover drops no connections. Never set it for a disk or a database. Default: `true` for virtual IPs and for the agents `nginx` and `haproxy`. See docs/explanation/virtual-ips.md.",
  ),
  ...rules,
  monitor: optional(
    ResourceMonitor,
    "How the running resource is monitored, e.g. `{ every: 10s, http: http://127.0.0.1/health }`. See docs/reference/resources.md#monitoring-and-recovery.",
  ),
});

export type ResourceYaml = v.InferOutput<typeof Resource>;
export type ResourceRules = Omit<ResourceYaml, "parameters" | "agent" | "arguments" | "handover">;
