// Fencing without a power switch: by the `stonith` line of heartbeat's ha.cf with the program of cluster-glue, and by a person.
import { afterEach, expect, it } from "vitest";
import { situation } from "../lab-kit/acts.js";
import { resultOf } from "../lab-kit/cluster-commands.js";
import { NODE_NAMES, nodeFiles } from "../lab-kit/cluster-files.js";
import type { ViewFile } from "../lab-kit/host-view.js";
import { describeInLab, joined, PATIENCE_MS, settledOn } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair } from "../lab-kit/pair.js";
import { hasProgram } from "../lab-kit/requirements.js";
import { LabError, pause, waitFor } from "../lab-kit/wait.js";

const VARIANT = { deadtimeSeconds: 2, initdeadSeconds: 6 } as const;
const LOG = "/var/log/daemon.log";

describeInLab("fencing without a switch", () => {
  let lab: Lab | undefined;

  async function open(files: readonly ViewFile[]): Promise<Lab> {
    const opened = await openPair({
      variant: VARIANT,
      files: { master: haCf("master", files), cluster1: haCf("cluster1", files) },
    });
    lab = opened;
    await Promise.all(NODE_NAMES.map((name) => opened.node(name).start()));
    await settledOn(opened, "master");
    await joined(opened, "master");
    return opened;
  }

  /** The files of a node, with the text of `ha.cf` appended to the lab's own. */
  function haCf(node: (typeof NODE_NAMES)[number], files: readonly ViewFile[]): readonly ViewFile[] {
    return files.map((file) =>
      file.path === "/etc/ha.d/ha.cf" ? { ...file, text: nodeFiles(node, VARIANT).haCf + file.text } : file,
    );
  }

  const fence = (on: Lab, ...question: readonly string[]) =>
    resultOf(on.node("cluster1"), ["fence", ...question]);

  const takenBy = (on: Lab, timeoutMs = PATIENCE_MS) =>
    waitFor("cluster1 to take the address", () => on.holders.now().includes("cluster1"), {
      timeoutMs,
      everyMs: 50,
      describe: () => situation(on),
    });

  it("stonith_host in ha.cf: the program stonith fences before the takeover, and its success is logged as not verified", async () => {
    if (!hasProgram("stonith")) throw new LabError("missing: apt-get install cluster-glue");
    const on = await open([{ path: "/etc/ha.d/ha.cf", text: "stonith_host * null master cluster1\n" }]);
    expect(await fence(on, "test", "master")).toMatchObject({
      code: 0,
      devices: [{ device: "stonith", lists: true, status: "unknown" }],
    });
    await on.node("master").killHard();
    await takenBy(on);
    const story = /fence\.not-verified.*stonith[^]*fence\.done[^]*group\.claimed/;
    await waitFor("the log to tell it in order", () => story.test(on.node("cluster1").read(LOG)), {
      timeoutMs: PATIENCE_MS,
      describe: () => on.node("cluster1").read(LOG),
    });
    expect(await fence(on, "history")).toMatchObject({
      records: [
        { node: "master", ok: true, steps: [{ device: "stonith", action: "reset", verified: false }] },
      ],
    });
  });

  // The address guard is off, so that only the person's answer prevents two owners.
  it("fence-meatware: the takeover waits until a person has confirmed that the node is off", async () => {
    const text =
      "plugins: [{ use: fence-meatware }]\nfence: [meatware]\nfencing: { priority-delay: 0s }\naddresses: { guard: off }\n";
    const on = await open([{ path: "/etc/ha.d/systole.yaml", text }]);
    await on.node("master").killHard();
    await waitFor(
      "a person to be asked",
      () => on.node("cluster1").read(LOG).includes("fence.person-asked"),
      {
        timeoutMs: PATIENCE_MS,
        everyMs: 50,
      },
    );
    expect(await fence(on, "status")).toMatchObject({ code: 0, questions: ["master"] });
    await pause(3000); // Longer than a takeover takes, so that a wrong one would show.
    expect(on.holders.now()).toEqual(["master"]);
    await on.node("master").host.must(["ip", "address", "delete", "10.10.180.220/24", "dev", "eth0"]);
    expect(await on.run("cluster1", "fence", "confirm", "master", "--yes")).toMatchObject({ code: 0 });
    await takenBy(on);
    expect(on.holders.now()).toEqual(["cluster1"]);
    expect((await fence(on, "history"))["records"]).toContainEqual(
      expect.objectContaining({ node: "master", ok: true, by: "operator" }),
    );
  });

  afterEach(async () => {
    await lab?.close();
    lab = undefined;
  });
});
