// Problems that the random rounds cannot make: a frozen disk and an expired certificate. How long a mistake counts that only a start finds.
// And that every way to ask shows the same list.
// @module-tag soak
import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect, it, onTestFinished } from "vitest";
import { nginxConf } from "../lab-kit/cluster-files.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { formCluster } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { TWO, WEB } from "../lab-kit/machine-files.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { labAbility } from "../lab-kit/requirements.js";
import { pause } from "../lab-kit/wait.js";

const SOON = { timeout: 60_000, interval: 500 };
/** An obstacle ends at most 12 s after its cause. */
const OBSTACLE_OVER_MS = 15_000;
const FAILED_ON_BRAVO = [expect.stringContaining("web has failed too often on bravo")];
const YAML = `groups: { web: { resources: [${WEB}/24/eth0, nginx], prefer: [alpha], failback: auto } }
alerts: [{ program: /etc/ha.d/tell, on: [problem] }]
`;
const TELL = '#!/bin/sh\necho "$CRM_alert_attribute_name $CRM_alert_attribute_value" >> /var/log/told\n';
/** Thaws at the end of its input, also when the test is killed. */
const FREEZE =
  'exec 3<"$0"; fsfreeze --freeze /dev/fd/3 && echo frozen; read -r _; fsfreeze --unfreeze /dev/fd/3';

async function started(prepare: string, directives = "", apply = YAML) {
  const files = [
    { path: "/etc/ha.d/tell", text: TELL, mode: 0o755 },
    { path: "/etc/nginx/nginx.conf", text: nginxConf(directives) },
  ];
  const lab = await Lab.withFiles({ nodes: TWO, files });
  onTestFinished(() => lab.close());
  for (const node of lab.nodes) await node.shell(prepare);
  await formCluster(lab, { apply });
  await lab.settled("web alpha");
  const problems = async () => (await lab.status("alpha", { peers: true }))?.alerts?.map(({ text }) => text);
  return { lab, problems };
}

const certificate = (days: number): string => `cd /etc/nginx
  openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop -keyout key.pem -out request
  : > index; echo 01 > serial
  printf '[ca]\\ndefault_ca=a\\n[a]\\ndatabase=index\\nserial=serial\\nnew_certs_dir=.\\npolicy=p\\ndefault_md=sha256\\n[p]\\nCN=supplied\\n' > ca.cnf
  openssl ca -batch -config ca.cnf -selfsign -keyfile key.pem -in request -out cert.pem \\
    -startdate 20200101000000Z -enddate $(date -u -d "${days} days" +%Y%m%d%H%M%SZ)`;

/** nginx starts after another service, so bravo learns of the mistake in its nginx.conf only from a move. */
async function repairedAfterRefusal(failureTimeout: string) {
  const apply = `defaults: { failure-timeout: ${failureTimeout} }
groups: { web: { resources: [${WEB}/24/eth0, "ocf:heartbeat:Dummy", nginx] } }`;
  const { lab, problems } = await started("true", "", apply);
  await lab.node("bravo").shell("echo oops >> /etc/nginx/nginx.conf");
  expect((await lab.run("alpha", "move", "web", "bravo")).code).not.toBe(0);
  await lab.systole("alpha", "clear", "web");
  await lab.node("bravo").shell("sed -i /^oops/d /etc/nginx/nginx.conf");
  await lab.settled("web alpha");
  await expect.poll(problems, SOON).toEqual(FAILED_ON_BRAVO);
  return { lab, problems };
}

describeInLab("the list of problems", () => {
  it("is the same in the status, /health, the metrics, alerts and doctor", async () => {
    const tls = "listen 443 ssl; ssl_certificate cert.pem; ssl_certificate_key key.pem;";
    const { lab, problems } = await started(certificate(30), tls);
    const [alpha, bravo] = [lab.node("alpha"), lab.node("bravo")];
    alpha.host.spawn([process.execPath, LAUNCHER, "web"], "ignore");
    const page = async (path: string) =>
      (await alpha.host.run(["curl", "-s", `127.0.0.1:9664${path}`])).stdout;

    await bravo.host.must(["sh", "-ec", certificate(-1)]);
    const text = "The certificate in /etc/nginx/cert.pem expired on";
    await expect.poll(problems, SOON).toEqual([expect.stringContaining(`on bravo: ${text}`)]);
    expect((await lab.run("alpha", "status", "--check")).code).toBe(190);
    await expect.poll(() => page("/health"), SOON).toContain(text);
    expect(await page("/metrics")).toContain('systole_attention{code="certificate-expired"');
    expect((await lab.run("alpha", "doctor", "--json")).stdout).toContain(text);
    await expect
      .poll(() => bravo.read("/var/log/told"), SOON)
      .toContain(`problem.found bravo finds a problem: ${text}`);

    await bravo.host.must(["sh", "-ec", certificate(30)]);
    await expect.poll(problems, SOON).toEqual([]);
    await expect.poll(() => bravo.read("/var/log/told"), SOON).toContain("problem.gone");
    expect(alpha.read("/var/log/told")).not.toContain("certificate");
  }, 240_000);

  it("keeps the refused start of a later service after the repair, and that node still takes over", async () => {
    const { lab, problems } = await repairedAfterRefusal("10m");
    await pause(OBSTACLE_OVER_MS);
    expect(await problems()).toEqual(FAILED_ON_BRAVO);

    await lab.inject({ kind: "power-off", node: "alpha" });
    await lab.settled("web bravo", ["bravo"]);
  }, 240_000);

  it("loses the refused start of a later service after its failure-timeout", async () => {
    const { problems } = await repairedAfterRefusal("40s");
    await expect.poll(problems, SOON).toEqual([]);
  }, 240_000);

  it.skipIf(labAbility().kind !== "root")(
    "has a frozen disk of a service, which the group leaves until it thaws",
    async () => {
      const mount =
        "truncate -s 16M /run/disk; mkfs.ext4 -q /run/disk; mount -o loop /run/disk /var/log/nginx";
      const { lab, problems } = await started(mount);
      const [program = "", ...args] = lab.node("alpha").host.enter(["sh", "-c", FREEZE, "/var/log/nginx"]);
      const freezer = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
      try {
        await once(freezer.stdout, "data");
        await expect.poll(() => lab.holdersOf(WEB), SOON).toEqual(["bravo"]);
        expect(await problems()).toContainEqual(
          expect.stringContaining("nginx cannot write to /var/log/nginx"),
        );
      } finally {
        freezer.stdin.end();
        await once(freezer, "close");
      }
      await lab.settled("web alpha", ["alpha", "bravo"]);
      await expect.poll(problems, SOON).toEqual([]);
    },
    240_000,
  );
});
