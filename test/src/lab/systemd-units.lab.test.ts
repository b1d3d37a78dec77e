// Units of a real systemd as resources. This systemd is the first process of a lab host and has only these units.
import { afterAll, beforeAll, expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { mayBootSystemd, SystemdHost } from "../lab-kit/systemd-host.js";

const ROOT = new URL("../../../", import.meta.url).href;
const unit = (lines: string): string => `[Unit]\\nDefaultDependencies=no\\n${lines}`;
const UNITS = `printf '${unit("[Service]\\nExecStart=/bin/sleep 1000\\n")}' > good.service
printf '${unit("[Service]\\nType=forking\\nExecStart=/bin/false\\n")}' > broken.service
printf '${unit("[Service]\\nExecStart=/no/shop --port 80\\n")}' > no-program.service
printf '${unit("[Service]\\nEnvironmentFile=-/no/a\\nEnvironmentFile=/no/b\\nExecStart=/bin/true\\n")}' > no-file.service
cat > stubborn.service <<'EOF'
[Unit]
DefaultDependencies=no
[Service]
TimeoutStopSec=1
SendSIGKILL=no
ExecStart=/bin/sh -c 'trap "" TERM; while :; do sleep 1; done'
EOF`;

// Without systemd these tests are skipped; tests beside the plugin cover what systemctl documents.
describeInLab("a systemd unit as a resource", () => {
  let host: SystemdHost;

  const run = (...command: string[]) => host.run(...command);
  const testAgent = (...words: string[]) => run(process.execPath, LAUNCHER, "agents", "test", ...words);

  beforeAll(async () => {
    if (mayBootSystemd) host = await SystemdHost.boot(UNITS);
  });

  afterAll(async () => {
    if (mayBootSystemd) await host.close();
  });

  it.runIf(mayBootSystemd)("passes the test of agents and the whole contract", () => {
    const { status, stdout } = testAgent("systemd:good", "--contract", "--json");
    expect(JSON.parse(stdout)).toMatchObject({ keepsItsPromises: true });
    expect(status).toBe(0);
    expect(run("systemctl", "is-active", "good.service").stdout.trim()).toBe("inactive");
  });

  it.runIf(mayBootSystemd)(
    "that cannot start is reported with systemd's reason, and its failure is cleared",
    () => {
      const { status, stdout } = testAgent("systemd:broken", "--json");
      const { steps } = JSON.parse(stdout) as { steps: { name: string; kept: boolean; reason: string }[] };
      expect(steps.filter(({ kept }) => !kept).map(({ name }) => name)).toEqual(["start"]);
      expect(steps[1]?.reason).toContain('broken.service has failed with the result "exit-code"');
      expect(status).toBe(1);
      expect(run("systemctl", "is-failed", "broken.service").stdout.trim()).toBe("inactive");
    },
  );

  it.runIf(mayBootSystemd)("names the file that it could not start without, and its main process", () => {
    const script = `import { NodeClock, NodeProcesses } from "${ROOT}core/dist/host/node.js";
      import { SystemdUnits } from "${ROOT}sdk/dist/node/index.js";
      import { UnitAgent } from "${ROOT}plugins/agent-systemd/dist/unit-agent.js";
      const agent = new UnitAgent(new SystemdUnits(new NodeProcesses(), new NodeClock(), console), new NodeProcesses());
      const ask = (action, name) => agent[action]({ name, args: [name], parameters: {} }, AbortSignal.timeout(30000));
      for (const name of ["good", "no-program", "no-file"]) console.log(await ask("test", name));
      console.log((await ask("start", "good")).pid > 1, (await ask("stop", "good")).state);`;
    const { stdout, stderr } = run(process.execPath, "--input-type=module", "--eval", script);
    expect(`${stdout}${stderr}`.trim().split("\n")).toEqual([
      "undefined",
      "no-program.service needs /no/shop, which does not exist",
      "no-file.service needs /no/b, which does not exist",
      "true stopped",
    ]);
  });

  it.runIf(mayBootSystemd)("does not count as stopped while one of its processes survives", () => {
    const { status, stdout } = testAgent("systemd:stubborn", "--json");
    const { steps } = JSON.parse(stdout) as { steps: { name: string; kept: boolean; reason: string }[] };
    expect(steps.find(({ name }) => name === "stop")).toMatchObject({
      kept: false,
      reason: expect.stringContaining("processes of stubborn.service have survived its stop") as string,
    });
    expect(status).toBe(1);
  });
});
