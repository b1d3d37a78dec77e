// A deadtime of 100 ms on real hosts: a pulled cable, a surviving node that goes on serving with only its ping node, and its own programs that were
// connected to the address on the other node.
import { once } from "node:events";
import { afterAll, beforeAll, expect, it } from "vitest";
import { CLUSTER_ADDRESS } from "../lab-kit/cluster-files.js";
import { describeInLab, runNamedAct } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair, reachableHolders } from "../lab-kit/pair.js";
import { pause } from "../lab-kit/wait.js";

/** Waits for data on an idle connection, and prints why it ended. */
const WAITING_PROGRAM = `
const socket = require("node:net").connect(80, "${CLUSTER_ADDRESS}", () => console.log("connected"));
socket.on("error", ({ code }) => console.log(code));
`;

describeInLab("a deadtime of 100 ms", () => {
  let lab: Lab;

  beforeAll(async () => {
    const resources = `${CLUSTER_ADDRESS}/24/eth0:0 nginx::warm=true`;
    lab = await openPair({ variant: { keepaliveMs: 20, deadtimeSeconds: 0.1, resources } });
    expect((await runNamedAct(lab, "cold-start")).reason).toBeUndefined();
  });
  afterAll(() => lab.close());

  it("the other node takes over, and ends the connections of its own programs to the lost one", async () => {
    const { host } = lab.node("cluster1");
    const waiting = host.spawn([process.execPath, "-e", WAITING_PROGRAM], ["ignore", "pipe", "inherit"]);
    let said = "";
    waiting.stdout?.on("data", (text: Buffer) => (said += text.toString()));
    if (waiting.stdout !== null) await once(waiting.stdout, "data");
    const closed = once(waiting, "close");
    const { reason, longestGapMs } = await runNamedAct(lab, "cable-pulled");
    expect(reason).toBeUndefined();
    // Most of it is the time that a busy machine needs.
    expect(longestGapMs).toBeLessThan(5000);
    await closed;
    expect(said.trim().split("\n")).toEqual(["connected", "ECONNABORTED"]);
  });

  it("the surviving node goes on serving while only its ping node answers", async () => {
    const before = lab.node("cluster1").read("/var/log/ha-log").length;
    await pause(3000);
    const log = lab.node("cluster1").read("/var/log/ha-log").slice(before);
    expect(log).not.toContain("serves=false");
    expect(reachableHolders(lab)).toEqual(["cluster1"]);
  });
});
