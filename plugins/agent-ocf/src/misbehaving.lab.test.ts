// Tests OCF agents that hang, ignore signals, leave processes behind, print too much or report wrong states.
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { NodeProcesses } from "@systole/core/node";
import type { OperationResult } from "@systole/sdk";
import { RecordingLogger } from "@systole/sdk/testkit";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { OcfAgent } from "./ocf-agent.js";
import { METADATA, openOcfDirectory, type OcfDirectory, testServices } from "./testing/ocf-directory.js";

const live = (): AbortSignal => new AbortController().signal;
const reasonOf = (result: OperationResult): string => (result.ok ? "" : result.reason);

let ocf: OcfDirectory;
let agent: OcfAgent;
let log: RecordingLogger;

beforeEach(async () => {
  ocf = await openOcfDirectory();
  log = new RecordingLogger();
  agent = new OcfAgent(ocf.config, { ...testServices(new NodeProcesses()), log });
});
afterEach(() => ocf.close());

describe("an agent", () => {
  const hangsIn = (action: string) =>
    `case $1 in ${METADATA} ${action}) sleep 300 & echo $! > "$HERE/child"; echo last words >&2; wait ;; *) exit 7 ;; esac`;

  it.each(["start", "stop", "monitor"] as const)(
    "that hangs in %s is ended with its child processes",
    async (action) => {
      await ocf.write("Hangs", hangsIn(action));
      const abort = new AbortController();
      const method = action === "monitor" ? "status" : action;
      const running = agent[method](ocf.resource("Hangs"), abort.signal);
      await expect.poll(() => ocf.isAlive("child").catch(() => false), { timeout: 10_000 }).toBe(true);
      abort.abort();
      const result = await running;
      expect(result).toMatchObject({ ok: false, kind: "timeout" });
      expect(reasonOf(result)).toContain("last words");
      expect(await ocf.isAlive("child")).toBe(false);
    },
  );

  it("that ignores SIGTERM is killed", async () => {
    await ocf.write(
      "Deaf",
      `case $1 in ${METADATA} start) trap '' TERM; echo $$ > "$HERE/deaf"; while :; do sleep 0.1; done ;; esac`,
    );
    const abort = new AbortController();
    const running = agent.start(ocf.resource("Deaf"), abort.signal);
    await expect.poll(() => ocf.isAlive("deaf").catch(() => false), { timeout: 10_000 }).toBe(true);
    abort.abort();
    expect(await running).toMatchObject({ ok: false, kind: "timeout" });
    expect(await ocf.isAlive("deaf")).toBe(false);
  });

  it("may leave a daemon that keeps its output open", async () => {
    await ocf.write(
      "Detaches",
      `case $1 in ${METADATA}
        start) setsid sleep 300 & echo $! > "$HERE/daemon" ;;
        stop) kill "$(cat "$HERE/daemon")" ;;
      esac`,
    );
    const resource = ocf.resource("Detaches");
    expect(await agent.start(resource, live())).toEqual({ ok: true, state: "running" });
    expect(await ocf.isAlive("daemon")).toBe(true);
    expect(await agent.stop(resource, live())).toEqual({ ok: true, state: "stopped" });
    await expect.poll(() => ocf.isAlive("daemon"), { timeout: 5000 }).toBe(false);
  });

  it("may print megabytes, of which the last lines are kept", async () => {
    await ocf.write(
      "Prints",
      `case $1 in ${METADATA} start) head -c 4000000 /dev/zero | tr '\\0' 'x'; echo; echo the end >&2; exit 1 ;; esac`,
    );
    const result = await agent.start(ocf.resource("Prints"), live());
    expect(result).toMatchObject({ ok: false, kind: "error" });
    expect(reasonOf(result).endsWith("the end")).toBe(true);
    expect(reasonOf(result).length).toBeLessThan(1200);
  });

  it("that fails to stop has failed, even if its monitor reports that it is stopped", async () => {
    await ocf.write("Stuck", `case $1 in ${METADATA} stop) exit 1 ;; monitor) exit 7 ;; esac`);
    const resource = ocf.resource("Stuck");
    expect(await agent.stop(resource, live())).toMatchObject({ ok: false, kind: "error" });
    expect(await agent.status(resource, live())).toEqual({ ok: true, state: "stopped" });
  });

  it("is believed in monitor, and the reason of a failure is logged", async () => {
    await ocf.write(
      "Lies",
      `case $1 in ${METADATA} monitor) [ -e "$HERE/lie" ] && exit 0; echo "ocf-exit-reason:no pulse" >&2; exit 1 ;; esac`,
    );
    const resource = ocf.resource("Lies");
    expect(await agent.status(resource, live())).toEqual({ ok: true, state: "failed" });
    expect(log.of("ocf.monitor-complains")[0]?.fields).toMatchObject({
      reason: expect.stringContaining("no pulse"),
    });
    await writeFile(join(ocf.directory, "lie"), "");
    expect(await agent.status(resource, live())).toEqual({ ok: true, state: "running" });
  });

  it("whose description is not valid XML can run, but is a problem in validate", async () => {
    await ocf.write("Mute", `case $1 in meta-data) echo "<resource-agent><broken" ;; esac`);
    const resource = ocf.resource("Mute");
    expect(await agent.start(resource, live())).toEqual({ ok: true, state: "running" });
    expect(await agent.validate(resource, live())).toEqual([
      expect.stringContaining("does not describe itself"),
    ]);
  });
});
