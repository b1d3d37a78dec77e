// Schema of `sync` in systole.yaml.
import type { z } from "zod";
import type { SchemaParts } from "../../node/config/feature-settings.js";

const MAX_SYNCED_GROUPS = 16;
const MAX_SYNCED_PATHS = 64;
const PATH = "write an absolute path without `*`, such as `/etc/nginx`";
const PATTERN = 'write a name such as `"*.log"`, or an absolute path';
const COMMAND =
  "write a list of the program's absolute path and its arguments, such as `[/usr/sbin/postfix, check]`";

export function syncSchema({ z, mapping, LIST, MAX_ARGUMENTS, Parameter }: SchemaParts) {
  const Command = z
    .array(Parameter, COMMAND)
    .max(MAX_ARGUMENTS, `at most ${MAX_ARGUMENTS} arguments`)
    .refine(([program]) => program?.startsWith("/") === true, COMMAND);

  const SyncedFiles = mapping({
    paths: z
      .array(z.string(PATH).regex(/^\/[^*]*$/, PATH), LIST)
      .min(1, "name at least one file or directory")
      .max(MAX_SYNCED_PATHS, `at most ${MAX_SYNCED_PATHS} paths; name their directory instead`)
      .describe("Files, and directories with everything below them, e.g. `[/etc/nginx, /etc/letsencrypt]`."),
    exclude: z
      .array(z.string(PATTERN).regex(/^(?:\/.+|[^/]+\/?)$/, PATTERN), LIST)
      .max(MAX_SYNCED_PATHS, `at most ${MAX_SYNCED_PATHS} patterns`)
      .optional()
      .describe(
        'Names and absolute paths that each node keeps for itself, e.g. `["*.log", /etc/nginx/conf.d/local.conf]`.',
      ),
    copy: z
      .enum(["auto", "manual"], "write auto or manual")
      .optional()
      .describe(
        "When the serving node copies its files to the others. `auto`: after each change. `manual` (default): when an operator runs `systole sync`.",
      ),
    test: Command.optional().describe(
      "Program that must accept new files before they are put in place, e.g. `[/usr/sbin/postfix, check]`. Services whose agents know their files, such as `nginx`, are always tested.",
    ),
    reload: Command.optional().describe(
      "Program that runs on a node after its files were replaced, e.g. `[/usr/bin/systemctl, try-reload-or-restart, postfix]`. Services whose agents know their files need none.",
    ),
  });

  return z
    .record(z.string().min(1), SyncedFiles, "write a group and its files: `web: { paths: [/etc/nginx] }`")
    .refine((all) => Object.keys(all).length <= MAX_SYNCED_GROUPS, `at most ${MAX_SYNCED_GROUPS} groups`)
    .describe(
      "Files that are kept equal on all nodes, by group, e.g. `web: { paths: [/etc/nginx], copy: auto }`.",
    );
}

export type SyncYaml = z.infer<ReturnType<typeof syncSchema>>;
