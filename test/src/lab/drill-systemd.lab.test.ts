// `systole drill --kill-daemon` under the systemd of a lab host, with the shipped unit, which would start the next daemon before any failover.
import { dirname } from "node:path";
import { afterAll, expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { mayBootSystemd, SystemdHost } from "../lab-kit/systemd-host.js";
import { waitFor } from "../lab-kit/wait.js";

const SERVER = "require('http').createServer((_, answer) => answer.end()).listen(80)";
/** Two nodes, each a unit with a network of its own. */
const PREPARE = `mkdir /run/ha.d
printf 'keepalive 300ms\\ndeadtime 4\\ninitdead 15\\nbcast eth0\\nauto_failback on\\nnode n1 n2\\n' > /run/ha.d/ha.cf
echo 'n1 10.99.0.100/24/eth0' > /run/ha.d/haresources
(umask 077; printf 'auth 1\\n1 sha1 a-key-of-this-test\\n' > /run/ha.d/authkeys)
mount -t tmpfs tmpfs /var/cache
ip netns add n1
ip netns add n2
ip link add eth0 netns n1 type veth peer name eth0 netns n2
for n in 1 2; do
  ip -n n$n link set lo up
  ip -n n$n link set eth0 up
  ip -n n$n address add 10.99.0.$n/24 dev eth0
  ip netns exec n$n ${process.execPath} -e "${SERVER}" &
  cat ${dirname(LAUNCHER)}/../packaging/systemd/systole.service - > n$n.service <<END
[Unit]
DefaultDependencies=no
[Service]
ExecStart=
ExecStart=ip netns exec n$n ${process.execPath} ${LAUNCHER} run --ha-dir /run/ha.d --state-dir /run/state$n --run-dir /run/n$n --node n$n --no-client-api
ExecStopPost=
StateDirectory=
END
  sed -i /^Wants=/d n$n.service
done`;

describeInLab("a drill under systemd", () => {
  let host: SystemdHost;
  const systole = (...args: string[]) =>
    host.run(process.execPath, LAUNCHER, ...args, "--run-dir", "/run/n1");
  afterAll(() => host?.close());

  it.runIf(mayBootSystemd)(
    "keeps the killed daemon down for a failover, and leaves its unit as it was",
    { timeout: 240_000 },
    async () => {
      host = await SystemdHost.boot(PREPARE);
      expect(host.run("systemctl", "start", "n1", "n2").stderr).toBe("");
      await waitFor("the cluster", () => systole("status", "--check").status === 0, {
        timeoutMs: 60_000,
        everyMs: 1000,
      });
      const { stdout } = systole("drill", "--kill-daemon", "--json");
      expect(JSON.parse(stdout)).toMatchObject({
        result: "passed",
        owner: "n1",
        measured: { takenOverBy: "n2", back: expect.anything() },
      });
      expect(JSON.parse(systole("status", "--json").stdout)).toMatchObject({ groups: [{ owner: "n1" }] });
      const unit = host.run("systemctl", "show", "n1", "--property=RestartUSec,ActiveState,DropInPaths");
      expect(unit.stdout).toBe("RestartUSec=100ms\nActiveState=active\nDropInPaths=\n");
    },
  );
});
