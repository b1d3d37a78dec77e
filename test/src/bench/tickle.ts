// `npm run bench:tickle`: what it costs to keep the list of connections, and how soon clients that only wait learn of a loss of power. Not a test:
// nothing here passes or fails.
// Usage: node tickle.js [--connections N] [--seconds N]
import { readFileSync } from "node:fs";
import { loadavg } from "node:os";
import { parseArgs } from "node:util";
import { Lab } from "../lab-kit/lab.js";
import { TWO, WEB } from "../lab-kit/machine-files.js";
import { monotonicMs, pause, waitFor } from "../lab-kit/wait.js";
import { startEchoServer, WaitingClients } from "../lab-kit/waiting-clients.js";

const { values } = parseArgs({
  options: { connections: { type: "string", default: "10000" }, seconds: { type: "string", default: "30" } },
});
const [count, restMs] = [Number(values.connections), Number(values.seconds) * 1000];
const COUNTER = `add table inet b; add chain inet b in { type filter hook input priority 0; }; add chain inet b out { type filter hook output priority 0; };
add counter inet b bytes_of_nodes; add rule inet b in udp dport 694 counter name bytes_of_nodes; add rule inet b out udp dport 694 counter name bytes_of_nodes`;

const say = (line: string): boolean => process.stdout.write(`${line}\n`);

/** The processor time of alpha's daemon, and the bytes of the cluster's packets. */
async function meters(lab: Lab): Promise<{ atMs: number; cpuMs: number; bytes: number }> {
  const counted = await lab.node("bravo").host.must(["nft", "list counters"]);
  const ticks = lab
    .node("alpha")
    .daemonProcesses()
    .flatMap(
      ({ pid }) => readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ").slice(11, 13) ?? [],
    );
  const cpuMs = 10 * ticks.reduce((sum, one) => sum + Number(one), 0);
  return { atMs: monotonicMs(), cpuMs, bytes: Number(/bytes (\d+)/.exec(counted)?.[1]) };
}

async function measure(lab: Lab, what: string, work: () => Promise<unknown>): Promise<void> {
  const before = await meters(lab);
  await work();
  const after = await meters(lab);
  const [tookMs, bytes] = [after.atMs - before.atMs, after.bytes - before.bytes];
  const share = (100 * (after.cpuMs - before.cpuMs)) / tookMs;
  say(
    `  ${what}: ${share.toFixed(2)} % of a core, ${bytes} bytes in ${(tookMs / 1000).toFixed(1)} s, ${Math.round((1000 * bytes) / tookMs)} a second`,
  );
}

for (const tickle of ["off", "on"]) {
  const lab = await Lab.open({ nodes: TWO, settings: `addresses: { tickle: ${tickle} }` });
  try {
    say(`tickle: ${tickle}`);
    await startEchoServer(lab, lab.node("alpha").host);
    await lab.node("bravo").host.must(["nft", COUNTER]);
    await pause(restMs);
    await measure(lab, "no connections", () => pause(restMs));
    const connecting = WaitingClients.connect(lab, WEB, count);
    await measure(lab, `${count} clients connect`, () => connecting.then(() => pause(restMs)));
    await measure(lab, "they wait", () => pause(restMs));
    const { endedAtMs } = await connecting;
    await lab.inject({ kind: "power-off", node: "alpha" });
    const hasTaken = (): boolean => lab.holdersOf(WEB).includes("bravo");
    await waitFor("the takeover", hasTaken, { timeoutMs: 60_000, everyMs: 5 });
    const takenMs = monotonicMs();
    await pause(10_000);
    const times = [endedAtMs[0], endedAtMs.at(-1)].flatMap((atMs) =>
      atMs ? `${Math.round(atMs - takenMs)} ms` : [],
    );
    say(
      `  10 s after the takeover ${endedAtMs.length} have their error; first and last: ${times.join(", ") || "never"}`,
    );
    say(`  load average: ${loadavg()[0]?.toFixed(1)}`);
  } finally {
    await lab.close();
  }
}
