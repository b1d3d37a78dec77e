// Declares `systole keys` and its subcommands.
import { runDir, timeout, type Commands, haDir, ownName } from "../../kit/options.js";
import { operate, type OperateOptions } from "../../node/control/operate.js";
import type { NewKeyOptions, RevokeOptions } from "./key-files.js";
import type { KeyStatusOptions } from "./key-status.js";

const AFTER_HELP = `
To turn on sealed messages, do each step on every node before the next step:
  1. systole keys new              writes node.key, which stays on this node, and NODE.pub for the other nodes
  2. scp /etc/ha.d/keys/NODE.pub OTHER:/etc/ha.d/keys/
  3. write \`security: { mode: receive-only }\` into systole.yaml, and run \`systole keys reload\`
  4. change the mode to permissive, and run \`systole keys reload\`
  5. change the mode to enforce, and run \`systole keys reload\`
No daemon restarts, and the cluster keeps serving.

Later:
  systole keys rotate              replace this node's key; the other nodes receive the new one by themselves
  systole keys revoke NODE         never accept the present keys of NODE again; run it on every other node

docs/security.md is the guide.
`;

haDir("directory of systole.yaml, with the keys below it");

export const commands: Commands = (program, terminal) => {
  const keys = program
    .command("keys")
    .description("manage the keys that seal the messages between nodes")
    .helpCommand(false)
    .addHelpText("after", AFTER_HELP);
  keys
    .command("new")
    .description("make the key of this node; the daemon need not run")
    .addOption(haDir("directory of systole.yaml, with the keys below it"))
    .addOption(ownName())
    .option("--replace", "replace an existing key, e.g. after the other nodes have revoked it")
    .action(async (options: NewKeyOptions) => (await import("./key-files.js")).newKey(options, terminal));
  keys
    .command("rotate")
    .description("replace this node's key on all nodes, and show each step")
    .addOption(runDir())
    .addOption(timeout())
    .action(async (options: OperateOptions) =>
      (await import("./key-status.js")).rotateKey(options, terminal),
    );
  keys
    .command("reload")
    .description("read the keys and the mode again")
    .addOption(runDir())
    .addOption(timeout())
    .action((options: OperateOptions) => operate({ command: "keys-reload" }, options, terminal));
  keys
    .command("revoke")
    .description("never accept the present keys of a node again")
    .argument("<name>", "as `systole keys status` shows it")
    .addOption(haDir("directory of systole.yaml, with the keys below it"))
    .addOption(runDir())
    .option("--force", "revoke the key even if messages with it still arrive")
    .action(async (name: string, options: RevokeOptions) =>
      (await import("./key-files.js")).revokeKey(name, options, terminal),
    );
  keys
    .command("status")
    .description("show the keys, the mode of each node, and the progress of a rotation")
    .option("--json", "print JSON")
    .addOption(runDir())
    .action(async (options: KeyStatusOptions) =>
      (await import("./key-status.js")).keyStatus(options, terminal),
    );
};
