// `systole apply` on three real daemons with nginx: it adds a group and a constraint while every request is answered, a file that one node
// cannot use changes nothing on any node, and a node that was off gets the new file when it starts.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Attempt } from "./answer-log.js";
import { describeInLab } from "./in-lab.js";
import { PlacementLab } from "./placement-lab.js";

const NODES = { alpha: "10.10.180.11", bravo: "10.10.180.12", charlie: "10.10.180.13" };
type Name = keyof typeof NODES;
const ALL = Object.keys(NODES) as Name[];
const WEB = "10.10.180.20";
const PATIENCE_MS = 60_000;
const FILE = "/etc/ha.d/systole.yaml";

const PAGE = readFileSync(fileURLToPath(new URL("../../../docs/operating.md", import.meta.url)), "utf8");
const BEFORE = `cluster: shop
preset: vm
policy: placement
nodes:
${ALL.map((name) => `  ${name}: { address: ${NODES[name]} }`).join("\n")}
media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
groups:
  web: { resources: [${WEB}/24/eth0, nginx], prefer: [alpha] }
`;
const AFTER = `${BEFORE}${documented("added")}`;
const NGINX = `user root;
worker_processes 1;
pid /run/nginx.pid;
error_log /var/log/nginx/error.log;
events { worker_connections 1024; }
http { access_log off; server { listen 80; return 200 "this is $hostname!"; } }
`;
const SERVICE = fileURLToPath(new URL("../../../examples/five-node/service", import.meta.url));

/** The block of docs/operating.md below the comment `mark`, which was made with this very cluster. */
function documented(mark: string): string {
  return (
    new RegExp(`<!-- ${mark} -->\n\`\`\`\\w+\n([^]*?)\`\`\``).exec(PAGE)?.[1] ?? `nothing marked ${mark}`
  );
}

describeInLab("systole apply", () => {
  let lab: PlacementLab<Name>;
  let attempts: readonly Attempt[];

  beforeAll(async () => {
    const files = [
      { path: FILE, text: BEFORE },
      { path: "/etc/ha.d/cluster.key", text: "a-key-of-this-test\n", mode: 0o600 },
      { path: "/etc/nginx/nginx.conf", text: NGINX },
    ];
    lab = await PlacementLab.open({ nodes: NODES, files, held: [WEB] });
    const exporter = {
      path: "/etc/ha.d/resource.d/exporter",
      text: readFileSync(SERVICE, "utf8"),
      mode: 0o755,
    };
    for (const name of ["alpha", "bravo"] as const) lab.node(name).write([exporter]);
    await Promise.all(ALL.map((name) => lab.node(name).start()));
    await lab.settled("web alpha", ALL);
    attempts = lab.askAlways(WEB);
  });
  afterAll(async () => {
    await lab.close();
  });

  it("refuses a file that one node cannot use, and changes nothing on any node", async () => {
    lab.node("bravo").write([{ path: "/etc/ha.d/new.yaml", text: AFTER }]);
    const plan = await lab.run("bravo", "plan", "/etc/ha.d/new.yaml");
    expect([plan.code, plan.stdout]).toEqual([2, documented("plan")]);
    const applied = await lab.run("bravo", "apply", "/etc/ha.d/new.yaml");
    expect([applied.code, applied.stderr]).toEqual([1, documented("refused")]);
    for (const name of ALL) expect(lab.node(name).read(FILE)).toBe(BEFORE);
    await lab.settled("web alpha", ALL);
  });

  it("configures every running node, and no request is lost", async () => {
    expect(await lab.node("charlie").stop()).toBe(0);
    const from = attempts.length;
    const applied = await lab.run("bravo", "apply", "/etc/ha.d/new.yaml");
    expect([applied.code, applied.stderr]).toEqual([0, ""]);
    expect(applied.stdout).toContain(documented("applied"));
    await lab.settled("web alpha, metrics bravo", ["alpha", "bravo"]);
    for (const name of ["alpha", "bravo"] as const) {
      expect(lab.node(name).read(FILE)).toBe(AFTER);
      expect(lab.node(name).read(`${FILE}.former`)).toBe(BEFORE);
    }
    expect((await lab.run("alpha", "plan")).code).toBe(0);
    const during = attempts.slice(from);
    expect(during.length).toBeGreaterThan(10);
    expect(during.filter(({ answeredBy }) => answeredBy !== "alpha")).toEqual([]);
  });

  it("a node that was off gets the new configuration when it starts", async () => {
    lab
      .node("charlie")
      .write([{ path: "/etc/ha.d/resource.d/exporter", text: readFileSync(SERVICE, "utf8"), mode: 0o755 }]);
    await lab.node("charlie").start();
    await lab.settled("web alpha, metrics bravo", ALL);
    await expect.poll(() => lab.node("charlie").read(FILE), { timeout: PATIENCE_MS }).toBe(AFTER);
    expect(lab.node("charlie").read("/var/log/daemon.log")).not.toContain("resource.started");
  });

  it("a reload refuses a file that was changed on one node only", async () => {
    lab.node("alpha").write([{ path: FILE, text: BEFORE }]);
    const reload = await lab.run("alpha", "reload");
    expect([reload.code, reload.stderr]).toEqual([
      1,
      expect.stringContaining("`systole apply` applies them on every node"),
    ]);
    await lab.settled("web alpha, metrics bravo", ALL);
  });
});
