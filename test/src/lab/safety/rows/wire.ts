// Messages and requests from outside the cluster, on the network and at the control socket.
import { speak } from "../../../interop/strangers.js";
import { CLUSTER1, MASTER, NODE_NAMES, nodeFiles } from "../../../lab-kit/cluster-files.js";
import { CLUSTER_KEY, Intruder, signer } from "../../../lab-kit/intruder.js";
import type { Lab } from "../../../lab-kit/lab.js";
import { LabError, pause, waitFor } from "../../../lab-kit/wait.js";
import { deaths, NOTHING_MOVES, type Row, type Scenario, type Stage } from "../row.js";
import { giveUnknownKey } from "../set-up.js";

const NOTICED_MS = 5000;
/** Packets are recorded while a group moves to the other node and home again: stops, claims and takeovers. */
const LISTENING_MS = 2000;
const REPLAYS = 5;
const BETWEEN_MS = 300;
const STRANGER = "65534";

function foreignPackets(id: string, title: string, by: string, key: ReturnType<typeof signer>): Row {
  return {
    id,
    title,
    perform: ({ lab }) => withoutDeaths(lab, () => speak(lab, by, key)),
    promised: () => NOTHING_MOVES,
  };
}

/** Runs `work`; no node may be declared dead meanwhile. */
async function withoutDeaths(lab: Lab, work: () => Promise<void>): Promise<void> {
  const before = deaths(lab);
  await work();
  await pause(LISTENING_MS);
  if (deaths(lab) > before) throw new LabError("a node was called dead because of strangers' words");
}

const replayed: Row = {
  id: "replayed",
  title: "every packet of a move to and fro, replayed five times",
  perform: async ({ lab, setUp }: Stage) => {
    const intruder = new Intruder(lab);
    try {
      await lab.node("master").stop(60_000);
      await untilOnlyOn(lab, "cluster1");
      await lab.node("master").start();
      await untilOnlyOn(lab, "master");
      await pause(LISTENING_MS + setUp.settleMs);
      const heard = [...intruder.heard];
      if (heard.length < 20) throw new LabError(`heard ${String(heard.length)} packets only`);
      await withoutDeaths(lab, async () => {
        for (let round = 0; round < REPLAYS; round += 1) {
          for (const { bytes } of heard)
            for (const address of [MASTER, CLUSTER1]) intruder.send(address, bytes);
          await pause(BETWEEN_MS);
        }
      });
      await pause(NOTICED_MS);
    } finally {
      intruder.close();
    }
  },
  promised: () => ({ ends: ["master"], twoOwnersMs: 0 }),
};

function untilOnlyOn(lab: Lab, node: "master" | "cluster1"): Promise<unknown> {
  return waitFor(`the address on ${node} alone`, () => lab.holders.now().join() === node, {
    timeoutMs: 60_000,
  });
}

const wrongKeys: Row = {
  id: "wrong-keys",
  title: "the idle node is started again with another key",
  perform: async ({ lab, setUp }) => {
    const cluster1 = lab.node("cluster1");
    await cluster1.stop(60_000);
    if (setUp.id === "sealed") await giveUnknownKey(lab, "cluster1");
    const text = nodeFiles("cluster1").authkeys.replace("Hello!", "Servus!");
    cluster1.write([{ path: "/etc/ha.d/authkeys", text, mode: 0o600 }]);
    await cluster1.start();
    await pause(3 * NOTICED_MS);
  },
  promised: () => NOTHING_MOVES,
};

/** The request with which a user of the machine could move every group. */
const STANDBY_REQUEST = `
const { connect } = require("node:net");
const socket = connect("/run/systole/control.sock", () => socket.write('{"command":"standby","set":"all"}\\n'));
socket.on("data", (text) => console.log(String(text)));
socket.on("error", ({ code }) => console.log(code));
setTimeout(() => process.exit(), 1000);`;

const stranger: Row = {
  id: "stranger",
  title: "another user of the machine asks the daemon to give everything away",
  perform: async ({ lab, setUp }) => {
    const request =
      setUp.implementation === "systole"
        ? [process.execPath, "-e", STANDBY_REQUEST]
        : ["sh", "/usr/share/heartbeat/hb_standby", "all"];
    for (const name of NODE_NAMES) {
      const as = ["setpriv", "--reuid", STRANGER, "--regid", STRANGER, "--clear-groups", ...request];
      const { stdout, stderr } = await lab.node(name).host.run(as);
      if (stderr.includes("setpriv")) throw new LabError(stderr);
      if (stdout.includes('"ok":true')) throw new LabError(`${name} does what a stranger says: ${stdout}`);
    }
    await pause(NOTICED_MS);
  },
  promised: () => NOTHING_MOVES,
};

export const WIRE_SCENARIOS: readonly Scenario[] = [
  {
    id: "forged",
    rows: [
      foreignPackets(
        "forged",
        "forged packets in the peer's name, another key",
        "cluster1",
        signer("Servus!"),
      ),
      foreignPackets("foreign", "packets of a cluster with our key and other names", "alien", CLUSTER_KEY),
    ],
    setUps: ["plain", "sealed", "heartbeat"],
  },
  {
    id: replayed.id,
    rows: [replayed],
    setUps: ["plain", "sealed", "heartbeat"],
    variant: { medium: "bcast" },
  },
  {
    id: wrongKeys.id,
    rows: [wrongKeys],
    setUps: ["plain", "ping", "fenced", "sealed", "heartbeat"],
  },
  {
    id: stranger.id,
    rows: [stranger],
    setUps: ["plain", "heartbeat"],
    needsRealRoot: true,
  },
];
