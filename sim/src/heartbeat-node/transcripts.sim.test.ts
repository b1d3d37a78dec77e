// Compares the order of the heartbeat model's messages with captured packets, when a node starts, stops, dies, freezes and hands over its groups.
import { describe, expect, it } from "vitest";
import { textField, type Failback, type Message } from "@systole/core/ports";
import { HeartbeatCluster, capturedMessages, messageText } from "../testing/heartbeat-cluster.js";

const MACH_DOWN = "resource rsc_hold=foreign info=mach_down";

/** The messages of each node as text, in the order of sending, without frequent messages and repeated requests for the node list. */
function messagesByNode(messages: readonly Message[], byNumber: boolean): Record<string, readonly string[]> {
  const noise = new Set(["status", "NS_ackmsg", "NS_rexmit"]);
  const sent: Record<string, string[]> = {};
  for (const message of byNumber ? messages.toSorted(earlier) : messages) {
    if (noise.has(textField(message, "t") ?? "")) continue;
    const lines = (sent[textField(message, "src") ?? ""] ??= []);
    const next = messageText(message);
    if (lines.at(-1) === next && next.includes("nodes")) continue;
    // Two child processes of a takeover run in parallel, so their messages may come in either order.
    if (lines.at(-1) === MACH_DOWN && next.includes("req_our")) lines.splice(-1, 0, next);
    else lines.push(next);
  }
  return sent;
}

/** Sorts by generation and number. */
function earlier(left: Message, right: Message): number {
  const number = (message: Message, name: string): number =>
    Number.parseInt(textField(message, name) ?? "0", 16);
  return number(left, "hg") - number(right, "hg") || number(left, "seq") - number(right, "seq");
}

/** `names`: the phases of the capture that this one is compared with, separated by spaces. */
type Phase = readonly [names: string, durationMs: number, act: (cluster: HeartbeatCluster) => void];

interface CapturedScenario {
  readonly scenario: string;
  readonly failback: Failback;
  readonly fencing?: boolean;
  /** Compare in the order of the message numbers, because some captured messages left after later ones. */
  readonly byNumber?: boolean;
  readonly phases: readonly Phase[];
}

const coldStart = (cluster: HeartbeatCluster): void => {
  cluster.start("bravo");
  cluster.run(100);
  cluster.start("alpha");
  // Both nodes wait for each other, and the node that has waited long enough first continues.
  cluster.run(3000);
  cluster.network.travelMs = [20, 20.3];
};

const SCENARIOS: readonly CapturedScenario[] = [
  {
    scenario: "md5-bcast",
    failback: "on",
    phases: [
      ["cold-start", 30_000, coldStart],
      ["graceful-stop-alpha", 12_000, (cluster) => cluster.stop("alpha")],
      ["restart-alpha-autofailback", 30_000, (cluster) => cluster.start("alpha")],
      ["hb_standby-all-alpha", 12_000, (cluster) => cluster.request("alpha", "standby", "all")],
      ["hb_takeover-all-alpha", 12_000, (cluster) => cluster.request("alpha", "takeover", "all")],
      ["hb_standby-foreign-alpha", 9000, (cluster) => cluster.request("alpha", "standby", "foreign")],
      ["hb_takeover-local-bravo", 9000, (cluster) => cluster.request("bravo", "takeover", "local")],
      ["graceful-stop-bravo", 5000, (cluster) => cluster.stop("bravo")],
    ],
  },
  {
    scenario: "stonith-crc-ucast",
    failback: "off",
    fencing: true,
    phases: [
      ["cold-start-autofailback-off", 30_000, coldStart],
      [
        "kill-bravo-stonith",
        13_000,
        (cluster) => {
          cluster.kill("bravo", true);
          cluster.switches.set("bravo", "fails");
          cluster.run(9000);
          cluster.switches.clear();
        },
      ],
      ["restart-bravo-afoff", 25_000, (cluster) => cluster.start("bravo")],
      ["graceful-stop-bravo", 12_000, (cluster) => cluster.stop("bravo")],
    ],
  },
  {
    scenario: "misc-late-alone-md5-ucast",
    failback: "off",
    byNumber: true,
    phases: [
      ["alone-start-alpha", 21_800, (cluster) => cluster.start("alpha")],
      ["bravo-joins-later", 20_000, (cluster) => cluster.start("bravo")],
      [
        "sigstop9-bravo sigcont9-bravo",
        40_000,
        (cluster) => {
          cluster.freeze("bravo");
          cluster.run(9000);
          cluster.thaw("bravo");
        },
      ],
    ],
  },
  {
    scenario: "legacy-failback-md5-ucast",
    failback: "legacy",
    phases: [
      [
        "cold-start-legacy",
        12_000,
        (cluster) => {
          cluster.lookMs = 200;
          cluster.start("alpha");
          cluster.run(1350);
          cluster.start("bravo");
        },
      ],
      ["hb_standby-legacy", 8000, (cluster) => cluster.request("alpha", "standby", "all")],
      ["kill-alpha-legacy", 15_000, (cluster) => cluster.kill("alpha", true)],
    ],
  },
];

describe.each(SCENARIOS)(
  "the model sends the captured messages of $scenario",
  ({ scenario, failback, fencing, byNumber = false, phases }) => {
    const payloads = capturedMessages(scenario);
    const cluster = new HeartbeatCluster({ seed: 1, failback, fencing: fencing === true });
    cluster.network.travelMs = [300, 300.3];
    it.each(phases)("%s", (names, durationMs, act) => {
      const sinceMs = cluster.nowMs;
      act(cluster);
      cluster.run(durationMs);
      const sent = cluster.sent.filter(({ atMs }) => atMs >= sinceMs).map(({ message }) => message);
      const captured = payloads
        .filter(({ name }) => names.split(" ").includes(name.split(" ")[1] ?? ""))
        .map(({ message }) => message);
      expect(messagesByNode(captured, byNumber)).not.toEqual({});
      expect(messagesByNode(sent, byNumber)).toEqual(messagesByNode(captured, byNumber));
    });
  },
);
