// The nginx agent in a cluster: a warm standby takes over without starting nginx, and a switchover does not interrupt downloads.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { CLUSTER_ADDRESS, NODE_NAMES, nginxConf, type NodeName } from "../lab-kit/cluster-files.js";
import {
  describeInLab,
  joined,
  openStarted,
  PATIENCE_MS,
  runNamedAct,
  settledOn,
} from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { monotonicMs, waitFor } from "../lab-kit/wait.js";

const BYTES = 200_000;
/** At the rate below: about ten times as long as a move, and shorter than the drain. */
const DOWNLOAD_MS = 10_000;
const SLOW = `location = /slow { limit_rate ${String(BYTES / (DOWNLOAD_MS / 1000))}; }`;
const NGINX = "nginx::/etc/nginx/nginx.conf::check=http://127.0.0.1/::warm=true::drain=12s";

describeInLab("nginx with warm, check and drain", () => {
  let lab: Lab;
  const masterPid = (node: NodeName): string => lab.node(node).read("/run/nginx.pid").trim();

  beforeAll(async () => {
    const files = [
      { path: "/etc/nginx/nginx.conf", text: nginxConf().replace("listen 80;", `listen 80; ${SLOW}`) },
      { path: "/var/www/html/slow", text: "x".repeat(BYTES) },
    ];
    lab = await openStarted({ variant: { resources: `${CLUSTER_ADDRESS}/24/eth0:0 ${NGINX}` }, files });
  });

  it("`systole check` accepts its parameters in haresources", async () => {
    for (const name of NODE_NAMES) expect(await lab.systole(name, "check")).toContain("native:nginx");
  });

  it("keeps running when a restart finds an invalid configuration", async () => {
    const running = masterPid("master");
    const master = lab.node("master");
    const path = "/etc/nginx/nginx.conf";
    const good = master.read(path);
    master.write([{ path, text: good.replace("listen 80;", "lissten 80;") }]);
    const restart = await master.host.run([process.execPath, LAUNCHER, "restart", NGINX]);
    expect(restart).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('directive "lissten"') as string,
    });
    expect(masterPid("master")).toBe(running);
    master.write([{ path, text: good }]);
  });

  it("is not started in a takeover by a warm standby", async () => {
    await joined(lab, "cluster1");
    await waitFor("the standby's nginx to be warm", () => masterPid("cluster1") !== "", {
      timeoutMs: PATIENCE_MS,
    });
    const warm = masterPid("cluster1");
    const { reason } = await runNamedAct(lab, "cable-pulled");
    expect(reason).toBeUndefined();
    expect(masterPid("cluster1")).toBe(warm);
    expect((await runNamedAct(lab, "cable-back")).reason).toBeUndefined();
  });

  it("finishes a download during a switchover, and other users do not wait for it", async () => {
    const startMs = monotonicMs();
    const url = `http://${CLUSTER_ADDRESS}/slow`;
    const loading = lab.client.run(
      ["curl", "-sS", "-o", "/dev/null", "-w", "%{size_download}", url],
      "",
      60_000,
    );
    await lab.systole("master", "standby");
    expect(await settledOn(lab, "cluster1")).toBe("cluster1");
    expect(await loading).toMatchObject({ code: 0, stdout: String(BYTES) });
    const endMs = monotonicMs();
    expect(endMs - startMs).toBeGreaterThan(DOWNLOAD_MS * 0.8);
    expect(lab.answers.longestGap(startMs, endMs)).toBeLessThan(DOWNLOAD_MS / 2);
  });

  afterAll(() => lab.close());
});
