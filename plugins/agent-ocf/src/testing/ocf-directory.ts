// Test fixture: a directory with OCF agents that the tests write, and with those of Debian's packages if they are installed.
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Processes, ResourceSpec } from "@systole/sdk";
import { MemoryAttributes, MemoryClusterAccess, RecordingLogger } from "@systole/sdk/testkit";
import type { OcfServices } from "../ocf-agent.js";
import type { OcfConfig } from "../ocf-environment.js";

const DEBIAN_ROOT = "/usr/lib/ocf";
/** Whether the package resource-agents is installed. CI must have it; a developer's machine may lack it. */
export const hasPackage =
  existsSync(`${DEBIAN_ROOT}/resource.d/heartbeat/Dummy`) || process.env["CI"] === "true";

/** Agents run as they are, beside a cluster in memory. The directory of its programs is empty. */
export function testServices(processes: Processes) {
  return {
    processes,
    programs: { introduce: () => undefined, offer: (run) => run("/no/programs") },
    cluster: new MemoryClusterAccess(),
    attributes: new MemoryAttributes(),
    log: new RecordingLogger(),
  } satisfies OcfServices;
}

/** Whether this process can run agents so that their writes are discarded. */
export const canIsolate =
  spawnSync("unshare", ["--mount", "true"]).status === 0 || process.env["CI"] === "true";

export interface OcfDirectory {
  readonly directory: string;
  readonly config: OcfConfig;
  /** Writes the agent `fixture:<type>`, a shell script. Its action is in `$1`, the path of this directory in `$HERE`. */
  write(type: string, body: string): Promise<void>;
  resource(type: string, parameters?: Readonly<Record<string, string>>): ResourceSpec;
  /** Returns a resource with an agent of Debian's packages. The default provider is `heartbeat`. */
  packaged(type: string, parameters?: Readonly<Record<string, string>>, provider?: string): ResourceSpec;
  /** Returns whether the process whose pid is in this file is alive. */
  isAlive(pidFile: string): Promise<boolean>;
  close(): Promise<void>;
}

export async function openOcfDirectory(): Promise<OcfDirectory> {
  const directory = await mkdtemp(join(tmpdir(), "systole-ocf-"));
  await mkdir(join(directory, "resource.d", "fixture"), { recursive: true });
  for (const provider of ["heartbeat", "pacemaker"])
    await symlink(join(DEBIAN_ROOT, "resource.d", provider), join(directory, "resource.d", provider));
  await symlink(join(DEBIAN_ROOT, "lib"), join(directory, "lib"));
  const resource = (
    provider: string,
    type: string,
    parameters: Readonly<Record<string, string>> = {},
  ): ResourceSpec => ({
    name: `ocf:${provider}:${type}::at=${directory}`,
    args: [provider, type],
    parameters,
  });
  return {
    directory,
    config: {
      root: directory,
      temporaryDirectory: join(directory, "tmp"),
      timeoutMs: { start: 60_000, stop: 50_000, status: 20_000 },
      environment: { HERE: directory },
    },
    async write(type, body) {
      const text = `#!/bin/sh\n${body}\n`;
      await writeFile(join(directory, "resource.d", "fixture", type), text, { mode: 0o755 });
    },
    resource: (type, parameters) => resource("fixture", type, parameters),
    packaged: (type, parameters, provider = "heartbeat") => resource(provider, type, parameters),
    async isAlive(pidFile) {
      const pid = Number(await readFile(join(directory, pidFile), "utf8"));
      const stat = await readFile(`/proc/${pid}/stat`, "latin1").catch(() => "");
      return stat !== "" && !/\) [ZX] /.test(stat);
    },
    close: () => rm(directory, { recursive: true, force: true }),
  };
}

/** The shortest valid answer to `meta-data`, as a branch of a shell script's `case`. */
export const METADATA = `meta-data) cat <<'XML'
<?xml version="1.0"?>
<resource-agent name="fixture"><shortdesc lang="en">A fixture</shortdesc>
<parameters><parameter name="file" required="1"><shortdesc lang="en">A file</shortdesc><content type="string"/></parameter></parameters>
<actions><action name="start" timeout="20s"/></actions></resource-agent>
XML
;;`;
