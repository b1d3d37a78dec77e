// Schema of `fencing` in systole.yaml.
import { z } from "zod";
import { duration, LIST, mapping, MAPPING, names } from "./schema-parts.js";

const FENCING_YAML_LIMITS = { levels: 8, devicesOfLevel: 8, hooks: 8, args: 32 } as const;

const PROGRAM = "write the full path of a program, such as `/usr/local/sbin/page`";
const MAX_TIMEOUT_MS = 3_600_000;
const MAX_HOOK_MS = 600_000;

const atMost = (mostMs: number, text: string) =>
  duration({ leastMs: 100 }).refine((ms) => ms <= mostMs, `write at most \`${text}\``);

const Hook = mapping({
  program: z.string(PROGRAM).regex(/^\//, PROGRAM).describe("Full path of the program."),
  args: z
    .array(z.string("write text"), LIST)
    .max(FENCING_YAML_LIMITS.args, `at most ${FENCING_YAML_LIMITS.args} arguments`)
    .optional()
    .describe(
      "Arguments of the program. Variables such as SYSTOLE_FENCE_NODE tell it which node is fenced, and why.",
    ),
  timeout: atMost(MAX_HOOK_MS, "10m").optional().describe("Time limit of the program, e.g. `10s`."),
});

const BeforeHook = Hook.extend({
  required: z
    .boolean("write true or false")
    .optional()
    .describe(
      "Whether a failure of the program postpones the fence: `true`, or `false` (default): the failure is only logged.",
    ),
});

const hooks = <Of extends z.ZodType>(hook: Of) =>
  z.array(hook, LIST).max(FENCING_YAML_LIMITS.hooks, `at most ${FENCING_YAML_LIMITS.hooks} programs`);

const LEVEL = "write the name of a device, or a list of devices that must all succeed: `[left, right]`";
const Level = z.union([z.string().min(1), names(FENCING_YAML_LIMITS.devicesOfLevel).min(1)], LEVEL);

const Node = mapping({
  levels: z
    .array(Level, LIST)
    .min(1, "name at least one level, or delete the key")
    .max(FENCING_YAML_LIMITS.levels, `at most ${FENCING_YAML_LIMITS.levels} levels`)
    .optional()
    .describe(
      "Devices for this node, instead of those in `fence`. The levels are tried in this order until one succeeds. A level is one device, or a list of devices that must all succeed.",
    ),
  delay: duration({ leastMs: 100, zero: "no delay" })
    .optional()
    .describe(
      "Time that the peers wait before they fence this node, e.g. `3s`. When two nodes fence each other, the node with the delay survives.",
    ),
});

const Retry = mapping({
  first: duration({ leastMs: 100 })
    .optional()
    .describe("Pause after the first failed attempt, e.g. `5s`. It doubles with each further failure."),
  longest: duration({ leastMs: 1000 }).optional().describe("Longest pause between two attempts, e.g. `1m`."),
  attempts: z
    .int("write a whole number")
    .min(0, "write 1 or more, or 0 for no limit")
    .max(1000, "write at most 1000")
    .optional()
    .describe("Number of failed attempts after which an operator must act, e.g. `10`. 0: no limit."),
});

export const Fencing = mapping({
  action: z
    .enum(["off", "reset"], "write off or reset")
    .optional()
    .describe(
      "What fencing does: `reset` (the default) restarts the node, `off` leaves it off until an operator switches it on.",
    ),
  timeout: atMost(MAX_TIMEOUT_MS, "1h")
    .optional()
    .describe(
      "Time limit of one action of a device, e.g. `60s`. Choose a longer one if a person confirms the fence.",
    ),
  "priority-delay": duration({ leastMs: 100, zero: "no delay" })
    .optional()
    .describe(
      "Time that the part of a divided cluster with fewer groups waits before it fences, e.g. `5s`, so that the part with more groups survives.",
    ),
  watchdog: z
    .boolean("write true or false")
    .optional()
    .describe(
      "Whether the side with the quorum counts a silent node as fenced when its watchdog has had its time: `true`, or `false` (default). Needs no fence device.",
    ),
  "watchdog-timeout": duration({ leastMs: 3000 })
    .refine((ms) => ms <= MAX_HOOK_MS && ms % 1000 === 0, "write whole seconds, at most `10m`")
    .optional()
    .describe(
      "Timeout of the watchdog, for `watchdog` and for a shared disk, e.g. `10s`. A node that has lost the quorum is reset if it needs much longer to stop its groups.",
    ),
  retry: Retry.optional().describe("When a failed fence is tried again."),
  nodes: z
    .record(z.string(), Node, MAPPING)
    .optional()
    .describe("Settings for single nodes, by their names."),
  before: hooks(BeforeHook).optional().describe("Programs that run before each attempt, in this order."),
  after: hooks(Hook).optional().describe("Programs that run after each attempt, in this order."),
});

export type FencingYaml = z.infer<typeof Fencing>;
