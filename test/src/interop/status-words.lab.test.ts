// The output of init scripts for `status`, as heartbeat and Systole read it: Systole must start every service that heartbeat would start.
import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";
import { lsbConvention } from "../../../plugins/agent-lsb/src/status-rule.js";
import { STATUS_SAMPLES } from "../../../plugins/agent-lsb/src/testing/status-answers.js";
import { describeInterop } from "./describe-chain.js";

/** Namespaces with their own `init.d` and `resource.d`. */
const HOST = ["--map-root-user", "--mount", "--net", "--pid", "--fork", "--mount-proc", "--kill-child"];

function scriptOf(index: number): string {
  const { stdout = "", stderr = "", exitCode = 0 } = STATUS_SAMPLES[index] ?? {};
  return `#!/bin/sh\nprintf %s ${quoted(stdout)}\nprintf %s ${quoted(stderr)} >&2\nexit ${exitCode}\n`;
}

function quoted(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

/** For each sample, whether heartbeat believes that the service runs. */
function heartbeatsVerdicts(): boolean[] {
  const script = ["set -e", "mount -t tmpfs none /etc/init.d", "mount -t tmpfs none /etc/ha.d/resource.d"];
  for (const index of STATUS_SAMPLES.keys()) {
    script.push(
      `printf %s ${quoted(scriptOf(index))} > /etc/init.d/s${index}; chmod +x /etc/init.d/s${index}`,
    );
    script.push(
      `if /usr/share/heartbeat/ResourceManager status s${index} 2>&-; then echo up; else echo down; fi`,
    );
  }
  const { stdout } = spawnSync("unshare", [...HOST, "bash"], { input: script.join("\n"), encoding: "utf8" });
  return stdout
    .trim()
    .split("\n")
    .map((line) => line === "up");
}

describeInterop("the status of an init script", () => {
  it("does not keep Systole from a start that heartbeat would make", { timeout: 120_000 }, () => {
    const verdicts = heartbeatsVerdicts();
    expect(verdicts).toHaveLength(STATUS_SAMPLES.length);
    expect(verdicts).toContain(true);
    const skipped = STATUS_SAMPLES.filter((sample, index) => {
      const { state, sure } = lsbConvention({ stderr: "", ...sample });
      return state === "running" && sure && verdicts[index] === false;
    });
    expect(skipped).toEqual([]);
  });

  it(
    "is read differently only where heartbeat believes that a stopped service runs",
    { timeout: 120_000 },
    () => {
      const believed = heartbeatsVerdicts();
      const other = STATUS_SAMPLES.filter((sample, index) => {
        const { state } = lsbConvention({ stderr: "", ...sample });
        return believed[index] === true && state !== "running";
      });
      expect(other.map(({ service }) => service)).toEqual(other.map(() => "down"));
    },
  );
});
