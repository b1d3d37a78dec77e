// A cluster that `init` and `join` have made gets a witness, is cut in two, takes a third machine, and rotates all keys.
import { afterAll, beforeAll, expect, it } from "vitest";
import { LabWitness, resultOf } from "./cluster-commands.js";
import { CLIENT, nginxConf } from "./cluster-files.js";
import { describeInLab } from "./in-lab.js";
import { PlacementLab } from "./placement-lab.js";
import { waitFor } from "./wait.js";

const NODES = { mike: "10.10.180.11", bravo: "10.10.180.12", charlie: "10.10.180.13" };
type Name = keyof typeof NODES;
const ALL = ["mike", "bravo", "charlie"] as const;
const ADDRESS = "10.10.180.220";
const DONE = { code: 0, ok: true, changed: true };
const LONG = { timeout: 240_000 };
const SOON = { timeout: 30_000 };

describeInLab("a cluster made by init and join", () => {
  let lab: PlacementLab<Name>;
  let witness: LabWitness;
  let attempts: ReturnType<typeof lab.askAlways>;

  const on = (name: Name, ...args: readonly string[]) => resultOf(lab.node(name), args);
  const addWitness = (name: Name) =>
    resultOf(lab.node(name), ["witness", "add", witness.url, "--cluster", "shop"], witness.key);
  const eventsOf = (name: Name) => lab.node(name).read("/var/lib/systole/systole.log");
  const lost = () => attempts.filter(({ answeredBy }) => answeredBy !== "mike");
  const moreRequests = (count: number) => {
    const { length } = attempts;
    return waitFor(`${count} requests`, () => attempts.length > length + count, { timeoutMs: 60_000 });
  };

  async function join(name: Name): Promise<void> {
    const { token } = JSON.parse(await lab.systole("mike", "invite", "--json")) as { token: string };
    expect(await on(name, "join", NODES.mike, token)).toMatchObject(DONE);
  }

  async function expectHealthy(...names: readonly Name[]): Promise<void> {
    for (const name of names)
      await expect.poll(() => lab.run(name, "status", "--check"), SOON).toMatchObject({ code: 0 });
  }

  beforeAll(async () => {
    const files = [{ path: "/etc/nginx/nginx.conf", text: nginxConf('return 200 "this is $hostname!";') }];
    lab = await PlacementLab.open({ nodes: NODES, files, held: [ADDRESS] });
    witness = await LabWitness.start(lab.client, CLIENT, 10);
    const choices = ["--address", ADDRESS, "--service", "nginx", "--preset", "vm", "--ping", CLIENT];
    expect(await on("mike", "init", ...choices)).toMatchObject(DONE);
    await join("bravo");
    attempts = lab.askAlways(ADDRESS, 3000, 20);
    await moreRequests(10);
  }, LONG.timeout);
  afterAll(async () => {
    await lab.close();
    witness.remove();
  });

  it("gets a witness without losing a request", LONG, async () => {
    expect(await addWitness("mike")).toMatchObject(DONE);
    expect(await addWitness("bravo")).toMatchObject({ ...DONE, changed: false });
    await expectHealthy("mike", "bravo");
    expect(lost()).toEqual([]);
  });

  it("lets exactly one of two nodes serve while they are cut from each other", LONG, async () => {
    const hosts = [lab.node("mike").host, lab.node("bravo").host];
    await lab.network.separate(hosts);
    await expect.poll(() => eventsOf("bravo"), SOON).toContain("witness.denied");
    // Longer than deadtime and a lease.
    await moreRequests(750);
    expect(lab.holdersOf(ADDRESS)).toEqual(["mike"]);
    expect(eventsOf("bravo")).not.toContain("resource.started");
    await lab.network.rejoin(hosts);
    await expectHealthy("mike", "bravo");
    expect(lost()).toEqual([]);
  });

  it("gives the key of the witness to a third machine, and rotates the keys of all", LONG, async () => {
    await join("charlie");
    expect(lab.node("charlie").read("/etc/ha.d/witness.key")).toBe(`${witness.key}\n`);
    await expect.poll(() => eventsOf("charlie"), SOON).toContain("witness.reached");
    const keysOn = (node: Name) =>
      ALL.flatMap((name) => lab.node(node).read(`/etc/ha.d/keys/${name}.pub`).split("\n").slice(1, -1));
    const before = keysOn("mike");
    expect(await on("charlie", "keys", "rotate", "--all")).toMatchObject(DONE);
    await expect.poll(() => keysOn("mike"), SOON).toHaveLength(3);
    expect(keysOn("mike").filter((key) => before.includes(key))).toEqual([]);
    for (const name of ALL) await expect.poll(() => keysOn(name), SOON).toEqual(keysOn("mike"));
    await expectHealthy(...ALL);
    expect(lost()).toEqual([]);
  });
});
