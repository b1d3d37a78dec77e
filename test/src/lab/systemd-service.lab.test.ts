// The daemon as a service of a real systemd: it reports when it is ready and what it does, and systemd restarts it when it stands still.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { mayBootSystemd, SystemdHost } from "../lab-kit/systemd-host.js";
import { waitFor } from "../lab-kit/wait.js";

const WORLD = "/run/world";
const ADDRESS = "10.99.0.100";
const HA_CF = `keepalive 200ms
deadtime 5
initdead 5
warntime 1
udpport 6940
bcast lo
node alone
node other
logfile ${WORLD}/log
`;
/** The unit that users run. */
const UNIT = readFileSync(
  fileURLToPath(new URL("../../../packaging/systemd/systole.service", import.meta.url)),
  "utf8",
);
/** Shorter times, and the directories of this test. Without ExecStopPost only the guard can remove an address. */
const SETTINGS = `[Unit]
DefaultDependencies=no
[Service]
WatchdogSec=2
RestartSec=6
TimeoutStopSec=3
ExecStart=
ExecStart=${process.execPath} ${LAUNCHER} run --ha-dir ${WORLD}/ha.d --state-dir ${WORLD}/state --run-dir ${WORLD}/run --node alone
ExecStopPost=
ExecReload=
ExecReload=${process.execPath} ${LAUNCHER} reload --run-dir ${WORLD}/run
StateDirectory=
StandardError=append:${WORLD}/stderr
`;

/** Started by one test. It keeps its entries in the host's own /run, and reads nothing from the kernel. */
const JOURNALD = `[Unit]
DefaultDependencies=no
[Service]
Type=notify
ExecStart=/lib/systemd/systemd-journald
StandardOutput=null
`;
const JOURNALD_CONF = `[Journal]
Storage=volatile
ReadKMsg=no
Audit=
`;

const PREPARE = `mkdir -p ${WORLD}/ha.d ${WORLD}/state ${WORLD}/run
ip link set lo up
ip link add eth0 type veth peer name eth1
ip link set eth0 up
ip link set eth1 up
ip address add 10.99.0.1/24 dev eth0
cat > ${WORLD}/ha.d/ha.cf <<'EOF'
${HA_CF}EOF
(umask 077; printf 'auth 1\\n1 sha1 secret\\n' > ${WORLD}/ha.d/authkeys)
printf 'alone systemd:served ${ADDRESS}/24/eth0\\n' > ${WORLD}/ha.d/haresources
cat > systole.service <<'EOF'
${UNIT}EOF
mkdir systole.service.d
cat > systole.service.d/lab.conf <<'EOF'
${SETTINGS}EOF
mkdir -p /run/systemd/journal /run/systemd/journald.conf.d
cat > systemd-journald.service <<'EOF'
${JOURNALD}EOF
cat > /run/systemd/journald.conf.d/lab.conf <<'EOF'
${JOURNALD_CONF}EOF
ln -s /dev/null network-online.target
printf '[Unit]\\nDefaultDependencies=no\\n[Service]\\nExecStart=/bin/sleep 1000\\nExecStop=/bin/sleep 6\\n' > served.service`;

describeInLab("the daemon as a service of systemd", () => {
  let host: SystemdHost;

  const run = (...command: string[]) => host.run(...command);
  const holdsAddress = (): boolean =>
    run("ip", "address", "show", "dev", "eth0").stdout.includes(`${ADDRESS}/`);
  /** The address guards that run, each with its control group. */
  const guards = (): readonly string[] =>
    run("ps", "-eo", "cgroup:200,args")
      .stdout.split("\n")
      .filter((line) => line.includes("systole-guard"));
  const show = (property: string): string =>
    run("systemctl", "show", "systole", `--property=${property}`, "--value").stdout.trim();
  const shows = (property: string, value: string | RegExp): Promise<true> =>
    waitFor(
      `${property} to be ${String(value)}`,
      () => (new RegExp(value).test(show(property)) ? true : undefined),
      {
        timeoutMs: 40_000,
        everyMs: 100,
        describe: () => `${show(property)}; ${run("tail", "-n", "20", `${WORLD}/log`).stdout}`,
      },
    );

  beforeAll(async () => {
    if (mayBootSystemd) host = await SystemdHost.boot(PREPARE);
  });

  afterAll(async () => {
    if (mayBootSystemd) await host.close();
  });

  it.runIf(mayBootSystemd)("reports that it is ready, and what it serves", async () => {
    const { status, stderr } = run("systemctl", "start", "systole");
    expect(stderr).toBe("");
    expect(status).toBe(0);
    expect(show("ActiveState")).toBe("active");
    await shows("StatusText", /^serves systemd:served; /);
    expect(run("systemctl", "is-active", "served").stdout.trim()).toBe("active");
  });

  it.runIf(mayBootSystemd)("is not restarted while it works, for longer than WatchdogSec", async () => {
    const pid = show("MainPID");
    await new Promise((resolve) => setTimeout(resolve, 5000));
    expect(show("MainPID")).toBe(pid);
    expect(run("systemctl", "reload", "systole").status).toBe(0);
    await shows("ActiveState", /^active$/);
    expect(show("NRestarts")).toBe("0");
  });

  it.runIf(mayBootSystemd)("keeps its groups running when systemd restarts it", async () => {
    const pid = show("MainPID");
    const started = (): string =>
      run("systemctl", "show", "served", "--property=ActiveEnterTimestampMonotonic").stdout;
    const since = started();
    const look = `ip -oneline address show dev eth0 | grep -c "${ADDRESS}/"`;
    const script = `systemctl restart systole & for turn in $(seq 250); do ${look}; sleep 0.02; done; wait`;
    const { stdout } = run("sh", "-c", script);
    expect(new Set(stdout.trim().split("\n"))).toEqual(new Set(["1"]));
    await shows("StatusText", /^serves systemd:served; /);
    expect(show("MainPID")).not.toBe(pid);
    expect(started()).toBe(since);
    expect(run("grep", "-c", "daemon.continues", `${WORLD}/log`).stdout.trim()).toBe("1");
  });

  it.runIf(mayBootSystemd)("is restarted when it stands still", async () => {
    const pid = show("MainPID");
    expect(run("kill", "-STOP", pid).status).toBe(0);
    await shows("NRestarts", /^[1-9]/);
    await shows("StatusText", /^serves systemd:served; /);
    expect(show("MainPID")).not.toBe(pid);
  });

  it.runIf(mayBootSystemd)("is restarted after kill -9, and its address is removed meanwhile", async () => {
    expect(holdsAddress()).toBe(true);
    // In a unit of its own, because systemd kills everything in the daemon's unit.
    expect(guards()).toEqual([expect.stringMatching(/\/run-\w+\.scope\b/)]);
    const pid = show("MainPID");
    expect(run("kill", "-KILL", pid).status).toBe(0);
    await waitFor("the address to be gone", () => !holdsAddress() || undefined, {
      timeoutMs: 10_000,
      everyMs: 5,
    });
    const removal = /systole guard: .* removed 10\.99\.0\.100\/24 from eth0/;
    await waitFor("it to tell", () => removal.test(run("cat", `${WORLD}/stderr`).stdout) || undefined, {
      timeoutMs: 5000,
      everyMs: 20,
    });
    await waitFor("it to serve again", () => holdsAddress() || undefined, {
      timeoutMs: 40_000,
      everyMs: 100,
    });
    expect(show("MainPID")).not.toBe(pid);
    expect(guards()).toHaveLength(1);
  });

  it.runIf(mayBootSystemd)("stops in order, although its service needs longer than TimeoutStopSec", () => {
    expect(run("systemctl", "stop", "systole").status).toBe(0);
    expect(show("Result")).toBe("success");
    expect(run("systemctl", "is-active", "served").stdout.trim()).toBe("inactive");
    expect(holdsAddress()).toBe(false);
    expect(guards()).toEqual([]);
  });

  it.runIf(mayBootSystemd)("logs to the journal of systemd, with fields", async () => {
    const journal = (...matches: string[]): readonly Record<string, string>[] =>
      run("journalctl", "--output=json", ...matches)
        .stdout.split("\n")
        .filter((line) => line !== "")
        .map((line) => JSON.parse(line) as Record<string, string>);
    const settings = "/run/systemd/system/systole.service.d/log.conf";
    run("sh", "-c", `printf '[Service]\\nStandardError=journal\\n' > ${settings}`);
    expect(run("systemctl", "daemon-reload").status).toBe(0);
    expect(run("systemctl", "start", "systemd-journald").stderr).toBe("");
    expect(run("systemctl", "start", "systole").status).toBe(0);
    const ofAddress = ["SYSTOLE_GROUP=systemd:served", "SYSTOLE_EVENT=resource.started"];
    const started = await waitFor("the address to be started", () => journal(...ofAddress)[1], {
      timeoutMs: 40_000,
      everyMs: 200,
    });
    expect(started).toMatchObject({
      MESSAGE: expect.stringMatching(/^alone has started 10\.99\.0\.100\/24\/eth0 /) as string,
      PRIORITY: "6",
      SYSLOG_IDENTIFIER: "systole",
      SYSTOLE_RESOURCE: `${ADDRESS}/24/eth0`,
      _SYSTEMD_UNIT: "systole.service",
    });
    const asText = journal("_TRANSPORT=stdout").filter(({ MESSAGE }) =>
      / (info|warn|error) /.test(MESSAGE ?? ""),
    );
    expect(asText).toEqual([]);
    expect(run("systemctl", "stop", "systole").status).toBe(0);
  });
});
