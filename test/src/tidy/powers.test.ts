// Tests that dangerous functions are used only in known files: shells, programs, temporary files and evaluated text.
import { describe, expect, it } from "vitest";
import { matches, sources } from "./repository.js";

const shipped = sources.filter(
  ({ path }) =>
    /^(core|sdk|witness|daemon|plugins)\//.test(path) && !/\.test\.ts$|\/test(kit|ing)\//.test(path),
);

/** Returns the files with at least one match. */
function files(pattern: RegExp): readonly string[] {
  return [...new Set(matches(shipped, pattern).map((line) => line.split(":")[0] ?? ""))].toSorted();
}

describe("the published code", () => {
  it("starts a shell only for client commands of ha.cf, those of agent-command and an OCF agent, which are written for a shell", () => {
    expect(files(/\["\/bin\/sh"|command: "(ba)?sh"/)).toEqual([
      "daemon/src/node/heartbeat/client-programs.ts",
      "plugins/agent-command/src/shell.ts",
      "plugins/agent-ocf/src/run-script.ts",
      // As the account of the server: its archive commands, and a fixed script.
      "plugins/agent-postgresql/src/archive-store.ts",
      "plugins/agent-postgresql/src/machine.ts",
    ]);
    expect(
      files(/\bshell: (true|["'`])|import \{[^}]*\bexec(Sync)?\b[^}]*\} from "node:child_process"/),
    ).toEqual([]);
  });

  it("starts programs only in these files, each with a list of arguments", () => {
    expect(
      files(/^(?!import type \{ ChildProcess \}).*from "node:child_process"|processes\.start\(/),
    ).toEqual([
      "core/src/host/node-processes.ts",

      "daemon/src/features/jobs/worker-process.ts",
      "daemon/src/features/nodes/new-node.ts",

      "daemon/src/features/plugin/develop-plugin.ts",
      "daemon/src/features/plugin/pack-plugin.ts",
      "daemon/src/kit/external-command.ts",
      "daemon/src/linux/daemon-host.ts",
      "daemon/src/linux/log.ts",
      "daemon/src/linux/machine.ts",
      "daemon/src/linux/processes.ts",
      "daemon/src/node/heartbeat/client-programs.ts",

      "daemon/src/node/plugins/hosting/host-process.ts",
      "plugins/agent-postgresql/src/account-process.ts",
      "plugins/fence-agents/src/agents-config.ts",
      "plugins/fence-sbd/src/direct-io.ts",
      "plugins/fence-stonith/src/stonith-config.ts",
      "plugins/net-linux/src/guard/process-guard.ts",
      "plugins/net-linux/src/programs.ts",
      "plugins/wire/src/sniff.ts",
    ]);
  });

  it("writes no files to directories that all users may write to, and evaluates no text but its own program", () => {
    // Contract files are tests of plugins that were created from a template.
    const written = files(/["'`]\/(var\/)?tmp\b|\btmpdir\(/);
    // These make a private directory with a random name.
    expect(written.filter((path) => !path.endsWith("/contract.ts"))).toEqual([
      "daemon/src/features/plugin/pack-plugin.ts",
      "plugins/api-pacemaker/src/pacemaker-programs.ts",
    ]);
    expect(files(/\beval\(|new Function\(/)).toEqual([]);
    // Loads the files of the bundle, with compiled code from a directory that only the daemon's user may write to.
    expect(files(/from "node:vm"/)).toEqual(["daemon/src/linux/cached-code.ts"]);
  });

  it("has no clock and no state in the daemon that the simulator could not replace", () => {
    const found = files(/new Date\(\)|^(export )?(let |const [a-z]\w* = new )/).filter((path) =>
      /^(daemon|plugins\/(drill|explain|history|reachability|report|simulate|sync|web|wire))\/src\/(?!linux\/)/.test(
        path,
      ),
    );
    expect(found).toEqual([
      // Memos of pure functions.
      "daemon/src/node/config/systole-yaml/editor.ts",
      "daemon/src/node/config/systole-yaml/reader.ts",
      "daemon/src/node/config/systole-yaml/schema-keys.ts",
      // These two concern Node's loader and its asynchronous contexts, of which a real process has only one.
      "daemon/src/node/plugins/own-sdk.ts",
      "daemon/src/node/plugins/plugin-context.ts",
      // A memo again.
      "daemon/src/node/reconfigure/revision.ts",
    ]);
  });

  it("never opens existing files or links for writing", () => {
    expect(files(/\bopen(Sync)?\([^)]*, "w"/)).toEqual([]);
  });
});
