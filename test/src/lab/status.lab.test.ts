// What `systole status` says first about a service that starts on no node, a node without its cable, and a killed daemon, for people and as
// an exit code for scripts; and what `systole doctor` finds on a standby node before it has to take over.
import { afterAll, beforeAll, expect, it } from "vitest";
import { CLUSTER_ADDRESS, GATEWAY, NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import { describeInLab, joined, PATIENCE_MS, settledOn } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { resourceScript } from "../lab-kit/machine-files.js";
import { openPair } from "../lab-kit/pair.js";
import { waitFor } from "../lab-kit/wait.js";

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
  afterAll(() => lab?.close());

  const check = (node: NodeName): Promise<{ readonly code: number | null; readonly stdout: string }> =>
    lab.run(node, "status", "--check");

  /** Resolves with the exit code when the output, on one line, matches `said`. */
  async function checked(node: NodeName, said: RegExp): Promise<number | null> {
    let seen: Awaited<ReturnType<typeof check>> | undefined;
    const isSo = async (): Promise<boolean> => {
      seen = await check(node);
      return said.test(seen.stdout.replaceAll(/\s+/g, " "));
    };
    const describe = (): string => JSON.stringify(seen);
    await waitFor(`${node} to say ${String(said)}`, isSo, {
      timeoutMs: 2 * PATIENCE_MS,
      everyMs: 200,
      describe,
    });
    return seen?.code ?? null;
  }

  it("says that the cluster is stable", async () => {
    for (const name of NODE_NAMES) expect(await checked(name, /^\w+ is stable /)).toBe(0);
  });

  it("sees that a standby node could not start nginx, as `systole doctor` does, until that is repaired", async () => {
    const path = "/etc/nginx/nginx.conf";
    const good = lab.node("cluster1").read(path);
    lab.node("cluster1").write([{ path, text: good.replace("listen 80;", "lissten 80;") }]);
    expect(await checked("master", /cluster1 cannot serve .*"lissten"/)).toBe(190);
    const doctor = async (node: NodeName): Promise<string> => {
      const { stdout } = await lab.run(node, "doctor", "--node", node);
      return stdout.replaceAll(/\s+/g, " ");
    };
    expect(await doctor("cluster1")).toMatch(/! nginx cannot run on this node: .*"lissten"/);
    expect(await doctor("master")).not.toContain("cannot run on this node");
    lab.node("cluster1").write([{ path, text: good }]);
    expect(await doctor("cluster1")).not.toContain("cannot run on this node");
    expect(await checked("master", / is stable /)).toBe(0);
  });

  it("says first that a group is not served, on every node, with the reason and the remedy", async () => {
    for (const name of NODE_NAMES) await lab.node(name).host.must(["touch", LICENCE]);
    await lab.node("master").host.must(["rm", "/run/shop"]);
    const outage =
      /^\w+ sees an outage: no node serves its group ! no node serves 10\.10\.180\.220.*the licence has expired.*`systole cleanup 10\.10\.180\.220/;
    for (const name of NODE_NAMES) expect(await checked(name, outage)).toBe(7);
    for (const name of NODE_NAMES) await lab.node(name).host.must(["rm", LICENCE]);
    await lab.systole("master", "cleanup");
    for (const name of NODE_NAMES) expect(await checked(name, / is stable /)).toBe(0);
  });

  it("reports a quorum that would not answer, although the nodes hear each other and do not need it", async () => {
    const gateway = (state: string): Promise<unknown> =>
      lab.gateway.must(["ip", "link", "set", "eth0", state]);
    await gateway("down");
    const silent = /^master is degraded .*the quorum ping is not available: 0 of 1/;
    expect(await checked("master", silent)).toBe(190);
    await gateway("up");
    expect(await checked("master", / is stable /)).toBe(0);
  });

  it("reports a node without its cable: on that node as cut off, on its peer as not heard", async () => {
    // After the outage either node may serve, and `hold` would keep the group on this one.
    await lab.systole("master", "takeover", "all");
    await lab.inject({ kind: "pull-cable", node: "cluster1" });
    expect(
      await checked("cluster1", /^cluster1 is cut off from its peers ! no node that cluster1 hears serves /),
    ).toBe(7);
    expect(
      await checked(
        "master",
        /^master is degraded .*cluster1 is not heard; no node can take over if master fails/,
      ),
    ).toBe(190);
    await lab.inject({ kind: "mend" });
    for (const name of NODE_NAMES) expect(await checked(name, / is stable /)).toBe(0);
  });

  it("is followed by `systole explain`, which reports a killed daemon before and after its next start", async () => {
    await lab.node("cluster1").killHard();
    expect((await check("cluster1")).code).toBe(102);
    const explained = (): Promise<string> => lab.systole("cluster1", "explain", "cluster1");
    expect(await explained()).toMatch(/^the daemon of cluster1 is not running: it was killed or crashed/);
    await lab.node("cluster1").start();
    await joined(lab, "cluster1");
    expect((await explained()).replaceAll(/\s+/g, " ")).toMatch(
      /cluster1 had died: its daemon was killed or crashed after/,
    );
  });
});
