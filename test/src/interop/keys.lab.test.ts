// Changes keys beside heartbeat as docs/internals/wire.md describes: list both keys, change one node after the other, remove the old key. heartbeat
// changes first once, and Systole once.
// @module-tag soak
import type { Act } from "../lab-kit/acts.js";
import { CLUSTER1, MASTER, type NodeName } from "../lab-kit/cluster-files.js";
import { Intruder } from "../lab-kit/intruder.js";
import type { Lab } from "../lab-kit/lab.js";
import { LabError, pause, waitFor } from "../lab-kit/wait.js";
import { COLD_START } from "./acts.js";
import { HEARTBEAT_ON_MASTER } from "./chain-run.js";
import { describeChain } from "./describe-chain.js";
import { PATIENT, unharmed } from "./unharmed.js";

const ADDRESSES = { master: MASTER, cluster1: CLUSTER1 } as const;
const PATIENCE_MS = 15_000;
/** heartbeat compares the file's time in whole seconds. */
const NEXT_SECOND_MS = 1100;

/** The index of the key that signed a frame. */
function indexOf(frame: Buffer): number | undefined {
  const text = frame.toString("latin1");
  const found = text.startsWith("###") ? /%%%\n\d+:(\d+) [0-9a-f]+,/ : /^auth=(\d+) [0-9a-f]+$/m;
  const index = found.exec(text)?.[1];
  return index === undefined ? undefined : Number(index);
}

/** Writes authkeys on one node, reloads the daemon, and waits until it signs with that entry. */
function takeKeys(node: NodeName, sign: number, entries: readonly string[]): Act {
  const title = `${node} signs with ${String(sign)} of ${entries.map((entry) => entry.split(" ").slice(0, 2).join(" ")).join(", ")}`;
  return unharmed(`keys-${node}`, title, async (lab) => {
    const text = [`auth ${String(sign)}`, ...entries, ""].join("\n");
    await pause(NEXT_SECOND_MS);
    lab.node(node).write([{ path: "/etc/ha.d/authkeys", text, mode: 0o600 }]);
    lab.node(node).reload();
    await signsWith(lab, node, sign);
  });
}

async function signsWith(lab: Lab, node: NodeName, sign: number): Promise<void> {
  const listener = new Intruder(lab);
  try {
    let seen: readonly (number | undefined)[] = [];
    await waitFor(
      `${node} to sign with ${String(sign)}`,
      () => {
        seen = listener.heard
          .filter(({ from }) => from === ADDRESSES[node])
          .map(({ bytes }) => indexOf(bytes))
          .slice(-5);
        return seen.length === 5 && seen.every((index) => index === sign);
      },
      { timeoutMs: PATIENCE_MS, everyMs: 100, describe: () => `it signs with ${JSON.stringify(seen)}` },
    );
  } finally {
    listener.close();
  }
}

/** For some seconds both nodes must sign with this key alone. */
function bothSignWith(sign: number): Act {
  return unharmed("keys-both", `both sign with ${String(sign)} alone`, async (lab) => {
    const listener = new Intruder(lab);
    try {
      await pause(3000);
      for (const [name, address] of Object.entries(ADDRESSES)) {
        const indexes = listener.heard
          .filter(({ from }) => from === address)
          .map(({ bytes }) => indexOf(bytes));
        if (indexes.length === 0 || indexes.some((index) => index !== sign))
          throw new LabError(`${name} signs with ${JSON.stringify([...new Set(indexes)])}`);
      }
    } finally {
      listener.close();
    }
  });
}

const CRC = "1 crc";
const FIRST = "2 sha1 first-secret";
const SECOND = "3 sha1 second-secret";

/** Changes from the key with index `from` to `to`, on `first` before its peer. */
function change(first: NodeName, from: readonly [number, string], to: readonly [number, string]): Act[] {
  const nodes: readonly NodeName[] = first === "master" ? ["master", "cluster1"] : ["cluster1", "master"];
  const both = [from[1], to[1]];
  return [
    ...nodes.map((node) => takeKeys(node, from[0], both)),
    ...nodes.map((node) => takeKeys(node, to[0], both)),
    ...nodes.map((node) => takeKeys(node, to[0], [to[1]])),
    bothSignWith(to[0]),
  ];
}

describeChain(
  {
    name: "keys",
    // With broadcasts heartbeat receives its own packets, and complains about their signatures while its keys change.
    variant: { ...PATIENT, medium: "mcast", auth: "crc" },
    acts: [
      COLD_START,
      ...change("master", [1, CRC], [2, FIRST]),
      ...change("cluster1", [2, FIRST], [3, SECOND]),
    ],
  },
  [HEARTBEAT_ON_MASTER],
);
