// Three nodes with nginx keep their files equal: a renewed certificate reaches all of them. test/src/daemons/sync.long.sim.test.ts has the protocol.
import { X509Certificate } from "node:crypto";
import { afterAll, beforeAll, expect, it } from "vitest";
import { resultOf } from "../lab-kit/cluster-commands.js";
import { CLUSTER_ADDRESS, nginxConf } from "../lab-kit/cluster-files.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { formCluster } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { THREE } from "../lab-kit/machine-files.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { monotonicMs } from "../lab-kit/wait.js";

const YAML = "/etc/ha.d/systole.yaml";
const CONF = "/etc/nginx/nginx.conf";
const TLS = "/etc/nginx/tls";
const CERTIFICATE = `${TLS}/live/fullchain.pem`;
const PAGE = "/var/www/html/index.html";
const GOOD = nginxConf().replace(
  "listen 80;",
  `listen ${CLUSTER_ADDRESS}:443 ssl;
    ssl_certificate ${CERTIFICATE};
    ssl_certificate_key ${TLS}/live/privkey.pem;
    include local.conf;`,
);
const TIMINGS = "timings: { keepalive: 500ms, warntime: 2s, deadtime: 3s, initdead: 60s }";
const GROUPS = `groups:
  web: { resources: [${CLUSTER_ADDRESS}/24/eth0, nginx], prefer: [alpha, bravo], failback: auto }
`;
const SYNC = "sync: { web: { paths: [/etc/nginx, /var/www/html], exclude: [local.conf], copy: manual } }\n";

let lab: Lab;
const read = (name: string, path: string): string => lab.node(name).read(path);
const write = (name: string, path: string, text: string): void => lab.node(name).write([{ path, text }]);
const logOf = (name: string): string => lab.node(name).logTail(Infinity);
const serialOn = (name: string): number => Number(new X509Certificate(read(name, CERTIFICATE)).serialNumber);

async function run(name: string, command: readonly string[], exitCode = 0): Promise<string> {
  const { code, stdout, stderr } = await lab.node(name).host.run(command, "", 160_000);
  const output = stdout + stderr;
  expect({ code, output }).toEqual({ code: exitCode, output });
  return output;
}
const shell = (name: string, script: string) => run(name, ["sh", "-ec", script]);
const systole = (name: string, words: string, exitCode = 0) =>
  run(name, [process.execPath, LAUNCHER, ...words.split(" ")], exitCode);

const diff = (name: string, ...group: readonly string[]) => resultOf(lab.node(name), ["diff", ...group]);

/** As certbot does: new files in archive, and then the links in live. */
const renew = (name: string, serial: number, links = "fullchain privkey") =>
  shell(
    name,
    `mkdir -p ${TLS}/archive ${TLS}/live; cd ${TLS}/archive
      openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=example.com -set_serial ${serial} \
        -keyout privkey${serial}.pem -out fullchain${serial}.pem 2>/dev/null
      for one in ${links}; do ln -sf ../archive/\${one}${serial}.pem ../live/$one.pem; done`,
  );

const serves = (name: string, serial: number) =>
  lab.until(`${name} to serve the certificate ${serial}`, async () => {
    const script = `timeout 3 openssl s_client -connect ${CLUSTER_ADDRESS}:443 | openssl x509 -noout -serial`;
    const owner = (await lab.status("charlie"))?.groups[0]?.owner;
    return (
      owner === name &&
      (await lab.node("charlie").host.run(["sh", "-c", script])).stdout === `serial=0${serial}\n`
    );
  });

/** Each node has its own certificate, and only alpha has a page. */
async function writeServiceFiles(): Promise<void> {
  for (const name of THREE) {
    write(name, CONF, GOOD);
    write(name, "/etc/nginx/local.conf", name === "charlie" ? "gzip on;\n" : "");
    lab.node(name).remove("/var/www/html");
    await renew(name, 1);
  }
  write("alpha", PAGE, "first\n");
}

describeInLab("equal files on three nodes", () => {
  beforeAll(async () => {
    lab = await Lab.withFiles();
    await writeServiceFiles();
    await formCluster(lab, { settings: TIMINGS, apply: GROUPS + SYNC });
    await serves("alpha", 1);
  }, 240_000);

  it("shows changed lines but no key, and copies on request with owners and modes", async () => {
    write("bravo", CONF, GOOD.replace("1024", "512"));
    await shell("alpha", `chmod 640 ${PAGE}; chgrp www-data ${PAGE} || true`);
    const shown = await systole("charlie", "diff web", 2);
    expect(shown).toContain("+events { worker_connections 512; }");
    expect(shown).not.toContain(read("alpha", `${TLS}/live/privkey.pem`).split("\n")[2]);
    await systole("charlie", "sync web");
    expect(await diff("charlie")).toMatchObject({
      code: 0,
      groups: [{ group: "web", compared: THREE, differences: [], unanswered: [], problems: [] }],
    });
    const stat = `stat -c '%U %G %a %Y' ${PAGE} ${TLS}/archive/privkey1.pem`;
    expect(await shell("bravo", stat)).toBe(await shell("alpha", stat));
    expect(read("charlie", "/etc/nginx/local.conf")).toBe("gzip on;\n");
  });

  it("has a renewed certificate on all nodes within seconds", async () => {
    write("alpha", YAML, read("alpha", YAML).replace("copy: manual", "copy: auto"));
    await systole("alpha", "apply");
    await renew("alpha", 2);
    const sinceMs = monotonicMs();
    await lab.until("the certificate on all nodes", () => THREE.every((name) => serialOn(name) === 2));
    expect(monotonicMs() - sinceMs).toBeLessThan(20_000);
  });

  it("waits for the key of a new certificate", async () => {
    await renew("alpha", 3, "fullchain");
    await lab.until("the refusal", () => /sync\.failed.*does not match the key/.test(logOf("alpha")));
    expect(THREE.map(serialOn)).toEqual([3, 2, 2]);
    await shell("alpha", `ln -sf ../archive/privkey3.pem ${TLS}/live/privkey.pem`);
    await lab.until("the certificate on all nodes", () => THREE.every((name) => serialOn(name) === 3));
  });

  it("does not touch the files of a node on which the new ones would fail", async () => {
    const stat = `stat -c '%i %z' ${CONF}`;
    const before = await shell("charlie", stat);
    write("alpha", CONF, GOOD.replace("include", "gzip off; include"));
    await lab.until("the refusal", () =>
      /charlie: the new files fail their test.*duplicate/.test(logOf("alpha")),
    );
    expect(read("bravo", CONF)).toContain("gzip off");
    expect(await shell("charlie", stat)).toBe(before);
    write("charlie", "/etc/nginx/local.conf", "");
    await lab.until("another attempt", () => read("charlie", CONF).includes("gzip off"));
  });

  it(
    "copies and deletes many files, and a large one, while all nodes stay alive",
    { tags: "soak" },
    async () => {
      const before = THREE.map((name) => logOf(name).length);
      await shell(
        "alpha",
        "cd /var/www; mkdir new; head -c 3000000 /dev/urandom >new/large; seq 300 | split -l1 - new/; mv new html",
      );
      await systole("alpha", "sync web");
      const sum = "cat /var/www/html/new/* | sha256sum";
      expect(await shell("charlie", sum)).toBe(await shell("alpha", sum));
      lab.node("alpha").remove("/var/www/html/new");
      await lab.until("the deletion", () => THREE.every((name) => !lab.node(name).has("/var/www/html/new")));
      expect(THREE.map((name, index) => logOf(name).slice(before[index])).join()).not.toContain("to=dead");
    },
  );

  afterAll(() => lab.close());
});
