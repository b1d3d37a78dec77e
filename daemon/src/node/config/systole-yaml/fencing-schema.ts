// Schema of `fencing` in systole.yaml.
import * as v from "valibot";
import {
  count,
  described,
  duration,
  Flag,
  LIST,
  list,
  mapping,
  MAX_ARGUMENTS,
  names,
  oneOf,
  optional,
  table,
  text,
} from "./schema-parts.js";

const MAX_LEVELS = 8;
const MAX_DEVICES_OF_LEVEL = 8;
const MAX_HOOKS = 8;

const PROGRAM = "write the full path of a program, such as `/usr/local/sbin/page`";

const Hook = mapping({
  program: described(text(PROGRAM, /^\//), "Full path of the program."),
  args: optional(
    list(v.string("write text"), MAX_ARGUMENTS, "arguments"),
    "Arguments of the program. Variables such as SYSTOLE_FENCE_NODE tell it which node is fenced, and why.",
  ),
  timeout: optional(
    duration({ leastMs: 100, most: "10m" }),
    "Time limit of the program, e.g. `10s`. Default `10s`.",
  ),
});

const BeforeHook = mapping({
  ...Hook.entries,
  required: optional(
    Flag,
    "Whether a failure of the program postpones the fence: `true`, or `false` (default): the failure is only logged.",
  ),
});

const LEVEL = "write the name of a device, or a list of devices that must all succeed: `[left, right]`";
const Level = v.union([text(LEVEL), v.pipe(names(MAX_DEVICES_OF_LEVEL), v.minLength(1, LIST))], LEVEL);

const Node = mapping({
  levels: optional(
    list(Level, MAX_LEVELS, "levels", "name at least one level, or delete the key"),
    "Devices for this node, instead of those in `fence`. The levels are tried in this order until one succeeds. A level is one device, or a list of devices that must all succeed.",
  ),
  delay: optional(
    duration({ leastMs: 100, zero: "no delay" }),
    "Time that the peers wait before they fence this node, e.g. `3s`. When two nodes fence each other, the node with the delay survives.",
  ),
});

const Retry = mapping({
  first: optional(
    duration({ leastMs: 100 }),
    "Pause after the first failed attempt, e.g. `5s`. It doubles with each further failure. Default `5s`.",
  ),
  longest: optional(
    duration({ leastMs: 1000 }),
    "Longest pause between two attempts, e.g. `1m`. Default `1m`.",
  ),
  attempts: optional(
    count(0, 1000, "write 1 or more, or 0 for no limit"),
    "Number of failed attempts after which an operator must act, e.g. `10`. 0: no limit. Default `0`.",
  ),
});

export const Fencing = mapping({
  action: optional(
    oneOf(["off", "reset"], "write off or reset"),
    "What fencing does: `reset` (the default) restarts the node, `off` leaves it off until an operator switches it on.",
  ),
  timeout: optional(
    duration({ leastMs: 100, most: "1h" }),
    "Time limit of one action of a device, e.g. `60s`. Choose a longer one if a person confirms the fence. Default `60s`.",
  ),
  "priority-delay": optional(
    duration({ leastMs: 100, zero: "no delay" }),
    "Time that the part of a divided cluster with fewer groups waits before it fences, e.g. `5s`, so that the part with more groups survives. Default `5s`.",
  ),
  watchdog: optional(
    Flag,
    "Whether the side with the quorum counts an unreachable node as fenced when its watchdog has expired: `true`, or `false` (default). Needs no fence device.",
  ),
  "watchdog-timeout": optional(
    duration({ leastMs: 3000, most: "10m", inWholeSeconds: true }),
    "Timeout of the watchdog, for `watchdog` and for a shared disk, e.g. `10s`. A node that has lost the quorum is reset if it needs much longer to stop its groups. Without it, 5 s, or deadtime if that is longer.",
  ),
  retry: optional(Retry, "When a failed fence is tried again."),
  nodes: optional(table(Node), "Settings for single nodes, by their names."),
  before: optional(
    list(BeforeHook, MAX_HOOKS, "programs"),
    "Programs that run before each attempt, in this order.",
  ),
  after: optional(list(Hook, MAX_HOOKS, "programs"), "Programs that run after each attempt, in this order."),
});

export type FencingYaml = v.InferOutput<typeof Fencing>;
