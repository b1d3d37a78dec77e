// Twenty real daemons with membership-swim: all learn which node is dead, which stands still and which is cut off, and the group of a dead
// node moves.
// The file is written by hand, because nineteen joins would take minutes.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { memberLines, yamlFiles } from "../lab-kit/machine-files.js";
import { waitFor } from "../lab-kit/wait.js";

const NODES = 20;
const NAMES = Array.from({ length: NODES }, (_, index) => `node${String(index + 1).padStart(2, "0")}`);
const ADDRESSES = Object.fromEntries(NAMES.map((name, index) => [name, `10.10.180.${String(101 + index)}`]));
const ADDRESS = "10.10.180.220/24";
const SYSTOLE_YAML = `cluster: many
timings: { keepalive: 1s, warntime: 4s, deadtime: 8s, initdead: 120s }
${memberLines(ADDRESSES)}
plugins: [{ use: membership-swim }, { use: quorum-majority }]
membership: swim
quorum: [majority]
groups:
  front: { resources: [${ADDRESS}/eth0], prefer: [node01], failback: manual }
`;
/** Many times what an idle machine needs. */
const PATIENCE_MS = 60_000;
const START_MS = 400_000;

describeInLab("twenty nodes with membership-swim", () => {
  let lab: Lab;
  let holder = "";
  let killed = "";

  /** Resolves when each node of `by` sees exactly the nodes of `dead` as dead and all others as active. */
  async function allSee(by: readonly string[], dead: readonly string[]): Promise<void> {
    for (const name of by) {
      let seen: readonly string[] = [];
      const sees = async (): Promise<boolean> => {
        const nodes = (await lab.status(name))?.nodes ?? [];
        seen = nodes.filter(({ state }) => state !== "active").map((node) => node.name);
        return nodes.length === NODES && seen.join() === dead.toSorted().join();
      };
      await waitFor(`${name} to see ${dead.join(" and ") || "no node"} dead`, sees, {
        timeoutMs: PATIENCE_MS,
        everyMs: 100,
        describe: () => `${seen.join(", ")}\n${lab.node(name).logTail()}`,
      });
    }
  }

  /** The owner of the group, as `name` sees it. With `former`, waits until another node owns it. */
  async function ownerFor(name: string, former?: string): Promise<string> {
    const seen = async () => {
      const status = await lab.status(name);
      const owner = status?.groups[0]?.owner;
      return status?.stable === true && typeof owner === "string" && owner !== former && owner;
    };
    const options = { timeoutMs: PATIENCE_MS, everyMs: 100, describe: () => lab.node(name).logTail() };
    return waitFor(`${name} to see the owner of the group`, seen, options);
  }

  async function hasAddress(name: string): Promise<boolean> {
    const { stdout } = await lab.node(name).host.run(["ip", "-o", "address", "show", "dev", "eth0"]);
    return stdout.includes(ADDRESS);
  }

  /** A node that no fault has touched. */
  const untouchedNode = () => without(killed, holder).at(-1) ?? "";
  const without = (...gone: readonly string[]) => NAMES.filter((name) => !gone.includes(name));

  beforeAll(async () => {
    lab = await Lab.withFiles({ nodes: ADDRESSES, files: yamlFiles(SYSTOLE_YAML) });
    await lab.start();
  }, START_MS);

  it("find each other, and one node serves the group", async () => {
    await allSee(NAMES, []);
    holder = await ownerFor(untouchedNode());
    expect(await hasAddress(holder)).toBe(true);
  });

  it("learn that a node was killed, and its group moves", async () => {
    killed = holder;
    await lab.node(killed).killHard();
    await allSee(without(killed), [killed]);
    holder = await ownerFor(untouchedNode(), killed);
    expect(await hasAddress(holder)).toBe(true);
  });

  it("learn that a node stands still, and that it continues", async () => {
    const frozen = without(killed, holder)[5] ?? "";
    lab.node(frozen).freeze();
    await allSee(without(killed, frozen), [killed, frozen]);
    lab.node(frozen).thaw();
    await allSee(without(killed), [killed]);
    expect(await ownerFor(frozen)).toBe(holder);
  });

  it("learn that a node is cut off; it stops its group, and another node serves it", async () => {
    const cut = holder;
    await lab.inject({ kind: "isolate", node: cut });
    await allSee(without(killed, cut), [killed, cut]);
    holder = await ownerFor(untouchedNode(), cut);
    expect(await hasAddress(holder)).toBe(true);
    expect(await hasAddress(cut)).toBe(false);
    await lab.inject({ kind: "mend" });
    await allSee(without(killed), [killed]);
  });

  afterAll(() => lab.close(), PATIENCE_MS);
});
