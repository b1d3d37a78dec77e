// What `systole status` reports about a service that starts on no node, a node without its cable, and a killed daemon, as JSON and as
// an exit code; and what `systole doctor` finds on a standby node before it has to take over.
import { afterAll, beforeAll, expect, it } from "vitest";
import { findingsOf } from "../lab-kit/cluster-commands.js";
import { CLUSTER_ADDRESS, GATEWAY, NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import type { StatusDocument } from "../lab-kit/daemon-status.js";
import { explained, expectInOrder } from "../lab-kit/explained.js";
import { describeInLab, joined, settledOn } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { resourceScript } from "../lab-kit/machine-files.js";
import { openPair } from "../lab-kit/pair.js";

const LICENCE = "/run/licence-has-expired";
/** A service that runs while its file exists, and starts only while its licence is valid. */
const SCRIPT = `#!/bin/sh
case $1 in
  start) if [ -e ${LICENCE} ]; then echo "the licence has expired" >&2; exit 1; fi; touch /run/shop ;;
  stop) rm -f /run/shop ;;
  status) if [ -e /run/shop ]; then echo running; else echo stopped; exit 3; fi ;;
esac
`;

const QUORUM = `plugins:
  - use: quorum-ping
    with: { targets: [${GATEWAY}] }
quorum: [ping]
isolation: hold
`;

describeInLab("systole status --check", () => {
  let lab: Lab;

  beforeAll(async () => {
    const files = [resourceScript("shop", SCRIPT), { path: "/etc/ha.d/systole.yaml", text: QUORUM }];
    lab = await openPair({
      variant: { ping: false, resources: `${CLUSTER_ADDRESS}/24/eth0:0 nginx shop` },
      files,
    });
    await lab.start();
    await settledOn(lab, "master");
    await joined(lab, "cluster1");
  });
  afterAll(() => lab.close());

  /** Resolves with the exit code when the node has this alert, or without `name` has none. `cause` is in its text. */
  function checked(node: NodeName, name?: string, cause = ""): Promise<number> {
    return lab.until(`${node} to report ${name ?? "no problem"}`, async () => {
      const { code, stdout } = await lab.run(node, "status", "--check", "--json");
      const { stable, alerts = [] } = JSON.parse(stdout) as StatusDocument;
      const isSo =
        name === undefined
          ? stable && alerts.length === 0
          : alerts.some((one) => one.name === name && one.text.includes(cause));
      return isSo && (code ?? undefined);
    });
  }

  it("says that the cluster is stable", async () => {
    for (const name of NODE_NAMES) expect(await checked(name)).toBe(0);
  });

  it("sees that a standby node could not start nginx, as `systole doctor` does, until that is repaired", async () => {
    const path = "/etc/nginx/nginx.conf";
    const good = lab.node("cluster1").read(path);
    lab.node("cluster1").write([{ path, text: good.replace("listen 80;", "lissten 80;") }]);
    expect(await checked("master", "cannot-serve", "lissten")).toBe(190);
    const unfit = async (node: NodeName) =>
      (await findingsOf(lab.node(node), "--node", node)).filter(({ name }) => name === "resource-unfit");
    expect(await unfit("cluster1")).toMatchObject([
      { about: ["nginx"], text: expect.stringContaining('"lissten"') },
    ]);
    expect(await unfit("master")).toEqual([]);
    lab.node("cluster1").write([{ path, text: good }]);
    expect(await unfit("cluster1")).toEqual([]);
    expect(await checked("master")).toBe(0);
  });

  it("reports on every node that a group is not served, with the reason", async () => {
    for (const name of NODE_NAMES) await lab.node(name).host.must(["touch", LICENCE]);
    await lab.node("master").host.must(["rm", "/run/shop"]);

    for (const name of NODE_NAMES)
      expect(await checked(name, "group-unserved", "the licence has expired")).toBe(7);
    for (const name of NODE_NAMES) await lab.node(name).host.must(["rm", LICENCE]);
    await lab.systole("master", "cleanup");
    for (const name of NODE_NAMES) expect(await checked(name)).toBe(0);
  });

  it("reports a quorum that would not answer, although the nodes hear each other and do not need it", async () => {
    const gateway = (state: string): Promise<unknown> =>
      lab.gateway.must(["ip", "link", "set", "eth0", state]);
    await gateway("down");

    expect(await checked("master", "quorum-silent")).toBe(190);
    await gateway("up");
    expect(await checked("master")).toBe(0);
  });

  it("reports a node without its cable: on that node as cut off, on its peer as not heard", async () => {
    // After the outage either node may serve, and `hold` would keep the group on this one.
    await lab.systole("master", "takeover", "all");
    await lab.inject({ kind: "pull-cable", node: "cluster1" });
    for (const name of ["group-unserved", "cut-off"]) expect(await checked("cluster1", name)).toBe(7);
    expect(await checked("master", "node-silent", "cluster1")).toBe(190);
    await lab.inject({ kind: "mend" });
    for (const name of NODE_NAMES) expect(await checked(name)).toBe(0);
  });

  it("is followed by `systole explain`, which reports a killed daemon before and after its next start", async () => {
    await lab.node("cluster1").killHard();
    expect((await lab.run("cluster1", "status", "--check")).code).toBe(102);
    expect(await explained(lab, "cluster1", "cluster1")).toMatchObject({
      endedDaemon: { node: "cluster1", died: true },
    });
    await lab.node("cluster1").start();
    await joined(lab, "cluster1");
    expectInOrder(await explained(lab, "cluster1", "cluster1"), {
      on: "cluster1",
      event: "daemon.died",
      cause: "process",
      lastSignAt: expect.any(String),
    });
  });
});
