// Declares `systole keys` and its subcommands.
import { addOperation, runDir, timeout, type Commands, haDir, ownName } from "../../kit/options.js";
import { operate, type OperateOptions } from "../../node/control/operate.js";
import type { NewKeyOptions, RevokeOptions } from "./key-files.js";
import type { KeyStatusOptions } from "./key-status.js";
import type { RotateOptions } from "./rotate.js";

const AFTER_HELP = `
Examples, on any node. The cluster keeps serving, and the nodes go on without this terminal:
  systole keys seal                give each node a key, and encrypt all messages
  systole keys rotate              replace this node's key; without encryption, the key that all nodes share
  systole keys rotate --all        replace the key of every node

docs/guides/keys.md is the guide. It also shows how to revoke a stolen key.
`;

export const commands: Commands = (program, terminal, machine) => {
  const keys = program
    .command("keys")
    .description("manage the keys that sign or encrypt the traffic between nodes")
    .helpCommand(false)
    .addHelpText("after", AFTER_HELP);
  addOperation(
    keys,
    "seal",
    "encrypt the messages of all nodes: make keys, exchange them, and enforce them",
  ).action(async (options: OperateOptions) => (await import("./seal.js")).seal(machine, options, terminal));
  keys
    .command("new")
    .description("make the key of this node; the daemon need not run")
    .addOption(haDir("directory of systole.yaml, with the keys below it"))
    .addOption(ownName())
    .option("--replace", "replace an existing key, e.g. after the other nodes have revoked it")
    .action(async (options: NewKeyOptions) =>
      (await import("./key-files.js")).newKey(machine, options, terminal),
    );
  addOperation(keys, "rotate", "replace this node's key; without encryption, the key that all nodes share")
    .option("--all", "replace the key of every node")
    .action(async (options: RotateOptions) =>
      (await import("./rotate.js")).rotateKey(machine, options, terminal),
    );
  keys
    .command("reload")
    .description("read the keys and the mode again")
    .addOption(runDir())
    .addOption(timeout())
    .action((options: OperateOptions) => operate(machine, { command: "keys-reload" }, options, terminal));
  keys
    .command("revoke")
    .description("never accept the current keys of a node again")
    .argument("<name>", "as `systole keys status` shows it")
    .addOption(haDir("directory of systole.yaml, with the keys below it"))
    .addOption(runDir())
    .option("--force", "revoke the key even if packets that use it still arrive")
    .action(async (name: string, options: RevokeOptions) =>
      (await import("./key-files.js")).revokeKey(machine, name, options, terminal),
    );
  keys
    .command("status")
    .description("show the keys, the mode of each node, and the progress of a rotation")
    .option("--json", "print JSON")
    .addOption(runDir())
    .action(async (options: KeyStatusOptions) =>
      (await import("./key-status.js")).keyStatus(machine, options, terminal),
    );
};
