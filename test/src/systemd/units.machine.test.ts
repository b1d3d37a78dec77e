// Services that must never run twice, with Debian's defaults: units, an init script and a command, in one group.
import { afterAll, beforeAll, expect, it } from "vitest";
import { eventsDuring, PATIENCE, runsOn, startPair, statusOf } from "./pair.js";
import { Site, type Machine } from "./site.js";

const unit = (name: string, stopSeconds: number): string => `[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/true
ExecStop=/bin/sh -c "sleep ${stopSeconds}; echo ${name} >> /root/stopped"
[Install]
WantedBy=multi-user.target
`;
/** It has no unit, and what it logs sounds like a status. */
const INIT_SCRIPT = `#!/bin/sh
. /lib/lsb/init-functions
case $1 in
start) echo "not running as a member"; start-stop-daemon --start --background --make-pidfile --pidfile /run/old.pid --exec /bin/sleep -- 7777 ;;
stop) start-stop-daemon --stop --oknodo --retry 5 --remove-pidfile --pidfile /run/old.pid; sleep 1; echo old >> /root/stopped ;;
status) status_of_proc -p /run/old.pid /bin/sleep old ;;
esac
`;
/** A script of heartbeat, whose services have no unit. One of them runs in a session of logind. */
const SCRIPT = `#!/bin/sh
case $1 in
start) setsid /usr/local/bin/labour 8888 >/dev/null 2>&1 &
  su -c "setsid /usr/local/bin/session 9999 >/dev/null 2>&1 &" ;;
stop) sleep 2; pkill -x labour && pkill -x session && echo worker >> /root/stopped; : ;;
status) pgrep -x labour >/dev/null && echo running || echo stopped ;;
esac
`;
/** Begins to install a package that never finishes. `systemd-run` returns before its program has begun. */
const INSTALL = `mkdir -p slow/DEBIAN; rm -f /run/slow
printf 'Package: slow\\nVersion: 1\\nArchitecture: all\\nMaintainer: -\\nDescription: slow\\n' > slow/DEBIAN/control
printf '#!/bin/sh\\ntouch /run/slow; sleep 600\\n' > slow/DEBIAN/postinst; chmod +x slow/DEBIAN/postinst
dpkg-deb -b slow && systemd-run --collect --unit=installer dpkg -i /root/slow.deb
for _ in $(seq 300); do [ -e /run/slow ] && exit 0; sleep 0.1; done; exit 1`;
const SERVICES = ["systemd:storage", "systemd:postgresql", "lsb:old", "worker", "systemd:shop"];

let site: Site;
let alpha: Machine;
let bravo: Machine;

const said = async (machine: Machine, command: string): Promise<string> =>
  (await machine.run(`systole ${command} 2>&1`)).stdout.replaceAll(/\s+/g, " ");

beforeAll(async () => {
  site = await Site.open();
  [alpha, bravo] = await startPair(
    site,
    `${SERVICES.map((name) => `--service ${name}`).join(" ")} --leave-data`,
    async (machine) => {
      await machine.install("postgresql", "libpam-systemd");
      await machine.write("/etc/systemd/system/storage.service", unit("storage", 0));
      await machine.write(
        "/etc/systemd/system/shop.service",
        `[Unit]\nRequires=shop.socket\n${unit("shop", 3)}`,
      );
      await machine.write("/etc/systemd/system/shop.socket", "[Socket]\nListenStream=7070\n");
      await machine.write("/etc/init.d/old", INIT_SCRIPT);
      await machine.write("/etc/ha.d/resource.d/worker", SCRIPT);
      await machine.must(
        "chmod +x /etc/init.d/old /etc/ha.d/resource.d/worker; cp /bin/sleep /usr/local/bin/labour; cp /bin/sleep /usr/local/bin/session",
      );
      await machine.must("systemctl daemon-reload");
    },
  );
});

afterAll(() => site.close());

it("reports a unit that Debian has enabled, until it is disabled", async () => {
  const advice = "run `systemctl disable postgresql.service`";
  expect(await said(bravo, "check")).toContain(advice);
  await expect.poll(() => said(bravo, "status"), PATIENCE).toContain(advice);
  expect(await said(alpha, "doctor")).toContain("systemd starts postgresql.service when bravo boots");
  expect((await bravo.run("pgrep postgres")).stdout).toBe("");
  await Promise.all([alpha, bravo].map((machine) => machine.must("systemctl disable postgresql")));
  await expect.poll(() => statusOf(bravo), PATIENCE).toContain("The cluster is stable.");
});

it("says which instance to write for a unit that only runs /bin/true", async () => {
  expect(await said(alpha, "check")).toMatch(
    /only runs \/bin\/true.* write systemd:postgresql@\d+-main\.service/,
  );
});

it.each([
  {
    what: "a database behind such a unit",
    kill: "kill -9 $(pgrep -o postgres)",
    reason: /postgresql@\d+-main/,
    runs: "pgrep postgres",
  },
  {
    what: "the service of an init script",
    kill: "kill $(cat /run/old.pid)",
    reason: /old is not running/,
    runs: "pgrep -f 'sleep [7]777'",
  },
])("notices the death of $what", async ({ kill, reason, runs }) => {
  const events = await eventsDuring(alpha, async () => {
    await alpha.must(kill);
    await expect.poll(() => statusOf(alpha), PATIENCE).toContain("failed");
    await runsOn(alpha);
  });
  expect(events).toMatch(reason);
  await alpha.must(`${runs}; systole cleanup`);
});

it(
  "leaves a unit stopped while the package manager works, but restarts one that crashes meanwhile",
  { tags: "soak" },
  async () => {
    const runs = async () => (await alpha.run("systemctl is-active postgresql@15-main")).stdout.trim();
    await alpha.must(INSTALL);
    const events = await eventsDuring(alpha, async () => {
      await alpha.must("systemctl stop postgresql@15-main");
      await expect.poll(() => statusOf(alpha), PATIENCE).toContain("the package manager is at work");
      await alpha.must("sleep 3");
      expect(await runs()).toBe("inactive");
      await alpha.must("systemctl stop installer");
      await runsOn(alpha);
    });
    expect([events.includes("resource.paused"), events.includes("resource.failed")]).toEqual([true, false]);

    await alpha.must(INSTALL);
    const crash = await eventsDuring(alpha, async () => {
      await alpha.must("kill -9 $(pgrep -o postgres)");
      await expect.poll(() => statusOf(alpha), PATIENCE).toContain("failed");
      await runsOn(alpha);
    });
    expect(crash).not.toContain("resource.paused");
    await alpha.must("systemctl stop installer; dpkg --purge slow; systole cleanup");
  },
);

it("sees no failure while systemd executes itself again", { tags: "soak" }, async () => {
  const events = await eventsDuring(alpha, () =>
    alpha.must("for _ in $(seq 60); do systemctl daemon-reexec || :; sleep 0.2; done"),
  );
  expect(events).not.toContain("resource.");
});

it.each(["storage", "postgresql@15-main"])(
  "reports that %s was started by hand on the other node",
  async (name) => {
    await bravo.must(`systemctl start ${name}`);
    await expect
      .poll(() => said(bravo, "status"), PATIENCE)
      .toContain(`${name}.service runs on bravo, although`);
    await bravo.must(`systemctl stop ${name}`);
    await expect.poll(() => statusOf(bravo), PATIENCE).toContain("The cluster is stable.");
  },
);

it(
  "runs what a script starts in a scope, and tells when its program was replaced",
  { tags: "soak" },
  async () => {
    expect(await alpha.must("cat /proc/$(pgrep -x labour)/cgroup")).toMatch(/\/systole-worker-\w+\.scope$/);
    expect(await said(alpha, "doctor")).not.toContain("was replaced");
    await alpha.must("cp --remove-destination /bin/sleep /usr/local/bin/labour");
    expect(await said(alpha, "doctor")).toContain("/usr/local/bin/labour was replaced");
  },
);

it("fails `systemctl reload` for a wrong file, and goes on", { tags: "soak" }, async () => {
  await alpha.must("systemctl reload systole; echo 'bogus: 1' >> /etc/ha.d/systole.yaml");
  expect((await alpha.run("systemctl reload systole")).code).toBe(1);
  await alpha.must("sed -i /^bogus/d /etc/ha.d/systole.yaml; systemctl is-active systole");
});

it("has a daemon after many quick restarts", async () => {
  await alpha.must("for _ in $(seq 8); do systemctl restart systole; done");
  expect(await alpha.must("systemctl is-active systole")).toBe("active");
  await runsOn(alpha);
});

it("stops the group in its order when the machine reboots", async () => {
  expect(await alpha.must(": > stopped; cat /proc/$(pgrep -x session)/cgroup")).toMatch(
    /session-c\d+\.scope$/,
  );
  await expect
    .poll(() => alpha.must("systemctl list-units 'systole-order-*'"), PATIENCE)
    .toContain("session");
  await alpha.reboot();
  expect((await alpha.must("cat stopped")).split("\n")).toEqual(["shop", "worker", "old", "storage"]);
  expect(await alpha.must("journalctl -b -1 -o cat | sed -n '/will reboot/,$p'")).not.toMatch(
    /ordering cycle|timed out|resource\.(stop-)?failed/,
  );
  await runsOn(bravo);
  await alpha.must("systole takeover");
});

it("ends the units of a daemon that hangs", async () => {
  await runsOn(alpha);
  await alpha.must("systemctl kill --kill-who=main --signal=STOP systole");
  await expect
    .poll(async () => (await bravo.run("systemctl is-active storage")).stdout, PATIENCE)
    .toBe("active\n");
  expect((await alpha.run("systemctl is-active storage shop postgresql@15-main")).stdout).not.toMatch(
    /^active/m,
  );
  await alpha.must("systemctl kill --kill-who=main --signal=CONT systole");
  await runsOn(bravo);
  await alpha.must("systole takeover");
});

it("leaves no socket that would start a service again", async () => {
  await runsOn(alpha);
  expect((await bravo.run("systemctl is-active shop.socket shop")).stdout).toBe("inactive\ninactive\n");
});

it("cancels a start that systemd has planned at boot", async () => {
  await bravo.write("/etc/systemd/system/slow.service", "[Service]\nType=oneshot\nExecStart=/bin/sleep 15\n");
  await bravo.write(
    "/etc/systemd/system/storage.service.d/late.conf",
    "[Unit]\nWants=slow.service\nAfter=slow.service\n",
  );
  await bravo.must("systemctl enable storage");
  await bravo.reboot();
  expect(await bravo.must("systemctl show -P InactiveExitTimestampMonotonic storage")).toBe("0");
  await expect
    .poll(() => said(bravo, "status"), PATIENCE)
    .toContain("run `systemctl disable storage.service`");
  expect(await statusOf(bravo)).not.toContain("failed");
});

it("says that a unit which waits for the end of the boot cannot be handed over at shutdown", async () => {
  await bravo.write("/etc/systemd/system/shop.service.d/last.conf", "[Unit]\nAfter=multi-user.target\n");
  await bravo.must("systemctl daemon-reload");
  expect(await said(bravo, "check")).toContain("remove `After=multi-user.target` from the unit");
});
