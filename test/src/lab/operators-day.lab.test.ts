// Everyday work of operators on three real daemons and a fourth that joins and leaves: groups, keys, nodes, restarts, a broken nginx. After
// each step all nodes agree, and users have lost no more than planned moves cost.
// It is the work on a cluster with a shared key, whose files are written and copied by hand. join.lab.test.ts has that on a cluster of `init`.
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Attempt } from "../lab-kit/answer-log.js";
import { placesOf } from "../lab-kit/daemon-status.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { THREE, memberLines, WEB, yamlFiles, YAML_FILE } from "../lab-kit/machine-files.js";

const FOUR = [...THREE, "delta"] as const;
const PATIENCE_MS = 60_000;
/** Of the preset `vm`. */
const DEADTIME_MS = 5000;

const OLD_KEY = "authentication: { method: sha1, key: { file: cluster.key } }";
const BOTH_KEYS = (sign: number): string => `authentication:
  sign: ${sign}
  keys:
    - { id: 1, method: sha1, key: { file: cluster.key } }
    - { id: 2, method: sha1, key: { file: second.key } }`;
const NEW_KEY = `authentication:
  sign: 2
  keys: [{ id: 2, method: sha1, key: { file: second.key } }]`;

const SYSTOLE_YAML = `cluster: shop
preset: vm
policy: placement
${memberLines(THREE)}
plugins: [{ use: quorum-majority }]
quorum: [majority]
isolation: release
groups:
  web: { resources: [${WEB}/24/eth0, nginx], prefer: [alpha], failback: auto }
`;

describeInLab("everyday work of operators", () => {
  let lab: Lab;
  let attempts: readonly Attempt[];

  beforeAll(async () => {
    lab = await Lab.withFiles({ nodes: FOUR, files: yamlFiles(SYSTOLE_YAML) });
    await lab.start(THREE);
    await settled("web alpha", THREE);
    attempts = lab.askAlways(WEB);
  });
  afterAll(() => lab.close());

  /** Waits until every node sees all nodes active and the groups on the expected nodes. */
  async function settled(expected: string, names: readonly string[]): Promise<void> {
    await lab.settled(expected, names, (status) => {
      const states = status.nodes.map(({ name, state }) => `${name} ${state}`);
      const areThere = states.length === names.length && states.every((state) => state.endsWith(" active"));
      return areThere ? placesOf(status) : `${placesOf(status)}; ${states.join(", ")}`;
    });
    for (const name of names) {
      const said = await lab.run(name, "status", "--check");
      expect([said.code, said.stdout], `systole status --check on ${name}`).toEqual([0, expect.anything()]);
    }
  }

  /** The longest time without an answer since attempt `from`. */
  function longestGapSince(from: number): number {
    let [last, longest] = [attempts[from]?.doneMs ?? 0, 0];
    for (const { answeredBy, doneMs } of attempts.slice(from)) {
      if (answeredBy === undefined) continue;
      longest = Math.max(longest, doneMs - last);
      last = doneMs;
    }
    return longest;
  }

  async function systole(name: string, ...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await lab.run(name, ...args);
    expect([code, stderr], `systole ${args.join(" ")} on ${name}`).toEqual([0, ""]);
    return stdout;
  }

  const edit = (name: string, from: string, to: string): void => {
    const text = lab.node(name).read(YAML_FILE);
    expect(text).toContain(from);
    lab.node(name).write([{ path: YAML_FILE, text: text.replace(from, to) }]);
  };

  it("`systole apply` adds a group", async () => {
    const from = attempts.length;
    edit(
      "bravo",
      "groups:\n",
      "groups:\n  page: { resources: [10.10.180.21/24/eth0], prefer: [bravo], failback: auto }\n",
    );
    expect(await systole("bravo", "apply")).toContain("page added");
    await settled("page bravo, web alpha", THREE);
    for (const name of THREE) expect(lab.node(name).read(YAML_FILE)).toContain("page:");
    expect(longestGapSince(from)).toBeLessThan(1000);
  });

  it("a new key replaces the old one on every node without a restart", async () => {
    const from = attempts.length;
    for (const name of THREE)
      lab
        .node(name)
        .write([{ path: "/etc/ha.d/second.key", text: "the-second-key-of-this-test\n", mode: 0o600 }]);
    for (const [old, next] of [
      [OLD_KEY, BOTH_KEYS(1)],
      [BOTH_KEYS(1), BOTH_KEYS(2)],
      [BOTH_KEYS(2), NEW_KEY],
    ] as const)
      for (const name of THREE) {
        edit(name, old, next);
        await systole(name, "reload");
      }
    expect(await lab.node("charlie").stop()).toBe(0);
    await lab.node("charlie").start();
    await settled("page bravo, web alpha", THREE);
    expect(lab.node("charlie").read(YAML_FILE)).toContain(NEW_KEY);
    expect(longestGapSince(from)).toBeLessThan(1000);
  });

  it("`systole node add` adds a fourth node", async () => {
    const from = attempts.length;
    expect(await systole("alpha", "node", "add", `delta=${lab.node("delta").address}`)).toContain("copy ");
    for (const name of ["systole.yaml", "second.key"])
      lab
        .node("delta")
        .write([
          { path: `/etc/ha.d/${name}`, text: lab.node("alpha").read(`/etc/ha.d/${name}`), mode: 0o600 },
        ]);
    await lab.node("delta").start();
    await settled("page bravo, web alpha", FOUR);
    expect(longestGapSince(from)).toBeLessThan(1000);
  });

  it("the daemons restart one after the other", async () => {
    const from = attempts.length;
    for (const name of FOUR) {
      expect(await lab.node(name).stop()).toBe(0);
      await lab.node(name).start();
      await settled("page bravo, web alpha", FOUR);
    }
    // The groups were handed over: no node had to be declared dead first.
    expect(longestGapSince(from)).toBeLessThan(DEADTIME_MS);
  });

  it("`systole restart` names the fault in nginx's configuration, and works once it is corrected", async () => {
    const mended = lab.node("alpha").read("/etc/nginx/nginx.conf");
    lab.node("alpha").write([{ path: "/etc/nginx/nginx.conf", text: mended.replace("http {", "htp {") }]);
    const refused = await lab.run("alpha", "restart", "nginx");
    expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining("htp")]);
    await settled("page bravo, web alpha", FOUR);
    lab.node("alpha").write([{ path: "/etc/nginx/nginx.conf", text: mended }]);
    await systole("alpha", "restart", "nginx");
    await settled("page bravo, web alpha", FOUR);
  });

  it("`systole node delete` removes a node", async () => {
    const from = attempts.length;
    await systole("bravo", "node", "delete", "delta");
    await settled("page bravo, web alpha", THREE);
    expect(lab.node("delta").daemonProcesses()).toEqual([]);
    for (const name of THREE) expect(lab.node(name).read(YAML_FILE)).not.toContain("delta");
    expect(longestGapSince(from)).toBeLessThan(1000);
  });

  it("a node added to every file by hand joins when the daemons have restarted", async () => {
    const last = `  charlie: { address: ${lab.node("charlie").address} }\n`;
    for (const name of THREE) {
      edit(name, last, `${last}  delta: { address: ${lab.node("delta").address} }\n`);
      expect(await lab.node(name).stop()).toBe(0);
      await lab.node(name).start();
      await expect.poll(() => lab.status(name), { timeout: PATIENCE_MS }).toMatchObject({ stable: true });
    }
    lab.node("delta").write([{ path: YAML_FILE, text: lab.node("alpha").read(YAML_FILE) }]);
    await lab.node("delta").start();
    await settled("page bravo, web alpha", FOUR);
  }, 300_000);
});
