// The acts of mixed clusters beyond the walk-through's six, each with the node that must answer afterwards, and the wait until a cluster
// has settled.
import { act, type Act } from "../lab-kit/acts.js";
import { holdsAddress } from "../lab-kit/address-holders.js";
import { NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import { askStatus } from "../lab-kit/daemon-status.js";
import { processesOfNamespace } from "../lab-kit/host.js";
import type { LabNode } from "../lab-kit/lab-node.js";
import type { Lab } from "../lab-kit/lab.js";
import { peerOf, reachableHolders } from "../lab-kit/pair.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { LabError, pause, waitFor } from "../lab-kit/wait.js";

const PATIENCE_MS = 45_000;
/** Longer than deadtime, also on a busy machine. */
const PAST_DEADTIME_MS = 2500;
const HEARTBEAT_SCRIPTS = "/usr/share/heartbeat";
export const SECOND_ADDRESS = "10.10.180.230";

type GroupSet = "all" | "local" | "foreign";

export const COLD_START = act("cold-start");

export function start(node: NodeName, expected: NodeName): Act {
  return {
    id: `start-${node}`,
    title: `start ${node}`,
    perform: (lab) => lab.node(node).start(),
    expected: () => expected,
  };
}

/** Systole's node starts first: heartbeat waits for ten more seconds when it starts alone, or together with its peer. */
export const START_ONE_BY_ONE: Act = {
  id: "start-one-by-one",
  title: "start one by one",
  perform: async (lab) => {
    const first = NODE_NAMES.find((name) => lab.node(name).implementation === "systole") ?? "master";
    await lab.node(first).start();
    await waitFor(`${first} to take the address`, () => lab.holders.now().includes(first), {
      timeoutMs: PATIENCE_MS,
    });
    await lab.node(peerOf(first)).start();
  },
  expected: () => "master",
};

export function stop(node: NodeName, expected: NodeName): Act {
  return {
    id: `stop-${node}`,
    title: `stop ${node}`,
    perform: async (lab) => {
      const code = await lab.node(node).stop(60_000);
      if (code !== 0) throw new LabError(`the daemon of ${node} ended with status ${String(code)}`);
    },
    expected: () => expected,
  };
}

/** `expected` gives the owner of the two groups afterwards, by their home nodes. */
export function command(
  verb: "standby" | "takeover",
  set: GroupSet,
  on: NodeName,
  expected: Readonly<Record<NodeName, NodeName>>,
): Act {
  return {
    id: `${verb}-${set}-${on}`,
    title: `hb_${verb} ${set} on ${on}`,
    perform: async (lab) => {
      const { host, implementation } = lab.node(on);
      const line =
        implementation === "heartbeat"
          ? [`${HEARTBEAT_SCRIPTS}/hb_${verb}`, set]
          : [process.execPath, LAUNCHER, verb, set];
      const lostBefore = lostByScripts(lab);
      const { code, stderr } = await host.run(line);
      await pause(300);
      // heartbeat's scripts do not report a lost request, but its daemon logs it: repeat the command, as an operator would.
      if (lostByScripts(lab) > lostBefore) await host.must(line);
      else if (code !== 0) throw new LabError(`${line.join(" ")} ended with ${String(code)}: ${stderr}`);
      await secondGroupOn(lab, expected.cluster1);
    },
    expected: () => expected.master,
  };
}

/** How many requests of its own scripts heartbeat has received in pieces and dropped. This happens on a busy machine, with any peer. */
export function lostByScripts(lab: Lab): number {
  const logs = NODE_NAMES.map((name) => lab.node(name).read("/var/log/ha-log"));
  return logs.join("\n").split("Message with zero fields").length - 1;
}

/** Adds a wait for the second group to an act. */
export function withSecondGroupOn(node: NodeName, one: Act): Act {
  return {
    ...one,
    perform: async (lab) => {
      await one.perform(lab);
      await secondGroupOn(lab, node);
    },
  };
}

function secondGroupOn(lab: Lab, node: NodeName): Promise<unknown> {
  const holders = (): readonly NodeName[] =>
    NODE_NAMES.filter((name) => holdsAddress(lab.node(name).host.pid, SECOND_ADDRESS));
  return waitFor(`the second group on ${node} alone`, () => holders().join() === node, {
    timeoutMs: PATIENCE_MS,
    describe: () => `it is on ${holders().join(", ") || "no node"}`,
  });
}

/** Kills the daemon with all its processes; after the takeover its leftovers are removed, as a reboot does. */
export function killAndReboot(node: NodeName): Act {
  return {
    id: `kill-${node}`,
    title: `kill -9 on ${node}, then a reboot`,
    perform: async (lab) => {
      const wasActive = reachableHolders(lab).includes(node);
      const other = peerOf(node);
      await lab.node(node).killHard();
      if (wasActive) {
        await waitFor(`${other} to take the address`, () => lab.holders.now().includes(other), {
          timeoutMs: PATIENCE_MS,
        });
      } else {
        await pause(PAST_DEADTIME_MS); // Long enough for a wrong move to show.
      }
      await reboot(lab, node);
    },
    expected: () => peerOf(node),
  };
}

async function reboot(lab: Lab, node: NodeName): Promise<void> {
  const { host } = lab.node(node);
  await host.must([
    "sh",
    "-c",
    "pkill -9 nginx; rm -f /run/nginx.pid; ip address flush dev eth0 label 'eth0:*'; true",
  ]);
}

/** Freezes the active daemon for longer than deadtime, and continues it after the takeover. */
export function freezeActive(node: NodeName): Act {
  return {
    id: `freeze-${node}`,
    title: `freeze the daemon of ${node} past deadtime, wake it`,
    perform: async (lab) => {
      const other = peerOf(node);
      lab.node(node).freeze();
      await waitFor(`${other} to take the address`, () => lab.holders.now().includes(other), {
        timeoutMs: PATIENCE_MS,
      });
      await pause(1000);
      lab.node(node).thaw();
    },
    expected: () => node,
  };
}

/**
 * The cut lasts until both nodes have declared each other dead; users reach the other node. With a cut about as long as deadtime only
 * heartbeat may do so, and restart when everything seems to be over.
 */
export function pullCable(node: NodeName): Act {
  return {
    id: `cable-out-${node}`,
    title: `pull the cable of ${node}`,
    perform: async (lab) => {
      await lab.inject({ kind: "pull-cable", node });
      await pause(PAST_DEADTIME_MS);
    },
    expected: () => peerOf(node),
  };
}

/** Both nodes have the address when they hear each other again. */
export function plugCable(node: NodeName, expected: NodeName): Act {
  return {
    id: `cable-in-${node}`,
    title: `put the cable of ${node} back`,
    perform: (lab) => lab.inject({ kind: "mend" }),
    expected: () => expected,
  };
}

/** A fifth of the cluster's packets is lost on the way to each node; no node may be declared dead for it. */
export function loseAFifth(forMs: number, expected: NodeName): Act {
  const rule = (verb: "-A" | "-D"): string[] => [
    ..."iptables -w".split(" "),
    verb,
    ..."INPUT -i eth0 -p udp --dport 694 -m statistic --mode random --probability 0.2 -j DROP".split(" "),
  ];
  return {
    id: "loss",
    title: `lose 20 % both ways for ${String(forMs / 1000)} s`,
    perform: async (lab) => {
      const before = NODE_NAMES.map((name) => deaths(lab, name));
      for (const name of NODE_NAMES) await lab.node(name).host.must(rule("-A"));
      await pause(forMs);
      for (const name of NODE_NAMES) await lab.node(name).host.must(rule("-D"));
      for (const [index, name] of NODE_NAMES.entries()) {
        const fresh = deaths(lab, name).slice(before[index]?.length ?? 0);
        if (fresh.length > 0) throw new LabError(`${name} called its peer dead: ${fresh.join("; ")}`);
      }
    },
    expected: () => expected,
  };
}

/** Lines in which a node declares another one dead. */
function deaths(lab: Lab, name: NodeName): readonly string[] {
  const lines = lab.node(name).read("/var/log/ha-log").split("\n");
  return lines.filter((line) => /: is dead$|node\.changed .* to=dead/.test(line));
}

/** ICMP is dropped on `node`, so that only its peer reaches the gateway. */
export function losePing(node: NodeName): Act {
  return {
    id: `ping-lost-${node}`,
    title: `drop ICMP on ${node} (ipfail)`,
    perform: (lab) => lab.inject({ kind: "drop-icmp", node }),
    expected: () => peerOf(node),
  };
}

export function regainPing(node: NodeName, expected: NodeName): Act {
  return {
    id: `ping-back-${node}`,
    title: `let ICMP through again on ${node}`,
    perform: (lab) => lab.inject({ kind: "mend" }),
    expected: () => expected,
  };
}

/** Stops one program on a node and starts the other one on the same files. */
export function replace(node: NodeName, by: "systole" | "heartbeat", expected: NodeName): Act {
  return {
    id: `replace-${node}-${by}`,
    title: `replace ${node} by ${by === "systole" ? "Systole" : "heartbeat"}`,
    perform: async (lab) => {
      await lab.node(node).stop(60_000);
      // Two heartbeats may never move the groups when one starts while the other still takes over.
      await atRest(lab);
      lab.node(node).become(by);
      await lab.node(node).start();
    },
    expected: () => expected,
  };
}

const REST_PATIENCE_MS = 60_000;
/** heartbeat's scripts. heartbeat reports that it has everything while they still run, and may then ignore a request. */
const SCRIPTS: ReadonlySet<string> = new Set(["harc", "ResourceManager"]);

/** Resolves when no running daemon moves anything, by heartbeat's cl_status and Systole's status. Throws LabError otherwise. */
export async function atRest(lab: Lab): Promise<void> {
  for (const name of NODE_NAMES) {
    const node = lab.node(name);
    if (node.daemonProcesses().length === 0) continue;
    let seen = "";
    await waitFor(
      `${name} to be at rest`,
      async () => {
        seen = await movement(node);
        return seen === "";
      },
      { timeoutMs: REST_PATIENCE_MS, everyMs: 100, describe: () => seen },
    );
  }
}

/** What moves on a node, in a few words; empty when nothing does. */
async function movement(node: LabNode): Promise<string> {
  if (node.implementation === "systole") return systoleMovement(node);
  const script = processesOfNamespace(node.host.pid).find(
    ({ program, state }) => SCRIPTS.has(program) && state !== "Z",
  );
  if (script !== undefined) return `${script.program} runs`;
  const { stdout, stderr } = await node.host.run(["cl_status", "rscstatus"]);
  const said = stdout.trim();
  return /(all|local|foreign|none)$/.test(said) ? "" : said || stderr.trim() || "no answer";
}

async function systoleMovement(node: LabNode): Promise<string> {
  const status = await askStatus(node.host);
  if (status === undefined) return "no status";
  return status.stable ? "" : status.why;
}
