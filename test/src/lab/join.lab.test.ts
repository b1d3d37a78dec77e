// The life of a cluster that `init` and `join` have made, in front of a client: joins that fail and succeed, two nodes and three, a machine that is
// replaced, and nodes that are removed.
import { readdirSync, readFileSync } from "node:fs";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Attempt } from "../lab-kit/answer-log.js";
import { resultOf } from "../lab-kit/cluster-commands.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { YAML_FILE, resourceScript } from "../lab-kit/machine-files.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { waitFor } from "../lab-kit/wait.js";

const NODES = { mike: "10.10.180.11", bravo: "10.10.180.12", charlie: "10.10.180.13", spare: "10.10.180.14" };
type Name = keyof typeof NODES;
const ADDRESS = "10.10.180.220";
const INIT = ["init", "--address", ADDRESS, "--service", "nginx", "--preset", "vm", "--json"];
const NGINX = {
  path: "/etc/nginx/nginx.conf",
  text: 'pid /run/nginx.pid;\nevents {}\nhttp { access_log off; server { listen 80; return 200 "this is $hostname!\\n"; } }\n',
};
const OTHER_NGINX = { path: NGINX.path, text: "pid /run/nginx.pid;\nevents {}\n" };
const DROP_UDP = "table ip wall { chain in { type filter hook input priority 0; udp dport 694 drop; }; }";
const LONG = { timeout: 240_000 };

describeInLab("a cluster made by init and join", () => {
  let lab: Lab;
  let attempts: readonly Attempt[] = [];
  let token = "";

  const json = async (name: Name, ...words: string[]) => {
    const { code, stdout } = await lab.run(name, ...words, "--json");
    return { code, ...JSON.parse(stdout || "{}") };
  };
  const join = (name: Name, ...words: string[]) => json(name, "join", NODES.mike, token, ...words);
  const invite = async () => ({ token } = await json("mike", "invite"));
  const filesOf = (name: Name) =>
    readdirSync(lab.node(name).outside("/etc/ha.d"), { recursive: true, encoding: "utf8" })
      .filter((path) => !/\.(former|agreed)$/.test(path))
      .toSorted();
  const stateOf = async (name: Name) => ({
    files: filesOf(name),
    text: lab.node(name).read(YAML_FILE).replaceAll(/\s+/g, ""),
    nodes: (await lab.status(name))?.nodes.map((node) => node.name),
  });
  const healthy = (...names: Name[]) =>
    Promise.all(
      names.map(async (name) => {
        await expect
          .poll(async () => await lab.run(name, "status", "--check"), { timeout: 30_000 })
          .toMatchObject({ code: 0 });
      }),
    );
  const lost = () => attempts.filter(({ failure }) => failure !== undefined);
  const askAnew = () => {
    lab.stopAsking();
    attempts = lab.askAlways(ADDRESS, 3000, 20);
  };
  /** Starts a join, and resolves when the cluster has the new node. */
  const beginJoin = async (name: Name) => {
    const ended = join(name);
    await waitFor(`${name} in the file`, () => lab.node("mike").read(YAML_FILE).includes(name), {
      timeoutMs: 60_000,
      everyMs: 5,
    });
    return { ended };
  };

  beforeAll(async () => {
    lab = await Lab.withFiles({ nodes: NODES, files: [OTHER_NGINX], hasGateway: false });
    lab.node("mike").write([NGINX]);
    const renamed = `ip link set eth0 down && ip link set eth0 name ens18 && ip link set ens18 up`;
    await lab.node("bravo").host.must(["sh", "-c", renamed]);
  });
  afterAll(() => lab.close());

  it("writes nothing for a service that the machine lacks, and undoes one that does not start", async () => {
    expect(await json("mike", "init", "--address", ADDRESS, "--service", "ngnix")).toMatchObject({ code: 6 });
    const script = resourceScript(
      "broken",
      "#!/bin/sh\ncase $1 in stop) ;; status) exit 3;; *) echo no licence >&2; exit 1;; esac\n",
    );
    lab.node("mike").write([script]);
    const failed = await json("mike", "init", "--address", ADDRESS, "--service", "broken");
    expect(failed).toMatchObject({ code: 1, changed: false, reason: expect.stringContaining("no licence") });
    expect(await stateOf("mike")).toEqual({
      files: ["resource.d", "resource.d/broken"],
      text: "",
      nodes: undefined,
    });
  });

  it("serves after init, which changes nothing the second time", async () => {
    ({ token } = await json("mike", ...INIT));
    askAnew();
    expect(lab.holdersOf(ADDRESS)).toEqual(["mike"]);
    expect(await json("mike", ...INIT)).toMatchObject({ code: 0, changed: false });
  });

  it("stays as it was after a wrong token, a machine that cannot serve, and a firewall", LONG, async () => {
    const before = [await stateOf("mike"), await stateOf("bravo")];
    const wrong = await json("bravo", "join", NODES.mike, "0123456789abcdef".repeat(2));
    expect(wrong).toMatchObject({
      code: 1,
      changed: false,
      reason: expect.stringContaining("does not know this token"),
    });
    lab.node("bravo").write([{ path: NGINX.path, text: "nonsense;\n" }]);
    expect(await join("bravo")).toMatchObject({ code: 6, reason: expect.stringContaining("nonsense") });
    lab.node("bravo").write([OTHER_NGINX]);
    await lab.node("bravo").host.must(["nft", DROP_UDP]);
    expect(await join("bravo")).toMatchObject({ code: 1, reason: expect.stringContaining("UDP port 694") });
    await lab.node("bravo").host.must(["nft", "delete table ip wall"]);
    expect([await stateOf("mike"), await stateOf("bravo")]).toEqual(before);
    expect(lab.node("bravo").read("/var/lib/systole/systole.log")).not.toContain("resource.started");
  });

  it("withdraws a join whose command is killed", LONG, async () => {
    const before = await stateOf("mike");
    await beginJoin("bravo");
    lab.node("bravo").signal("systole join");
    await expect.poll(() => stateOf("mike"), { timeout: 60_000 }).toEqual(before);
  });

  it(
    "takes a machine with another interface, gives it the service's files, and spends the token",
    LONG,
    async () => {
      const used = token;
      const joined = await join("bravo");
      expect(joined).toMatchObject({
        code: 0,
        changed: true,
        reason: expect.stringContaining("both may serve"),
      });
      expect(lab.node("bravo").read(NGINX.path)).toBe(NGINX.text);
      for (const name of ["mike", "bravo"])
        expect(lab.node(name).read("/etc/ha.d/systole.yaml")).toMatch(/interface: eth0.*eth0: ens18/s);
      expect(await join("bravo")).toMatchObject({ code: 0, changed: false });
      expect((await join("bravo", "--node", "mike")).reason).toContain("has the files of bravo");
      expect(await join("charlie")).toMatchObject({ code: 1, reason: expect.stringContaining("used") });
      for (const name of ["mike", "bravo"] as const) {
        const directory = lab.node(name).outside("/var/lib/systole");
        const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((one) =>
          one.isFile(),
        );
        expect(files.filter((one) => readFileSync(`${one.parentPath}/${one.name}`).includes(used))).toEqual(
          [],
        );
      }
      await healthy("mike", "bravo");
      expect(lost()).toEqual([]);
    },
  );

  it("has no warning on the node that serves, and can be drilled with two nodes", LONG, async () => {
    expect(await json("mike", "check")).toMatchObject({
      code: 0,
      problems: [],
      moves: [{ keepsConnections: true }],
    });
    expect(await lab.run("bravo", "drill")).toMatchObject({ code: 0 });
    const { acts } = await json("bravo", "simulate", "--power-off", "mike");
    expect(acts[0].groups).toMatchObject([{ servedBy: ["bravo"] }]);
  });

  it("lets either of two nodes serve alone, but not one without a link", LONG, async () => {
    await lab.inject({ kind: "pull-cable", node: "mike" });
    await expect.poll(() => lab.holdersOf(ADDRESS), { timeout: 30_000 }).toEqual(["bravo"]);
    await lab.inject({ kind: "mend" });
    await lab.settled("web bravo", ["mike", "bravo"]);
    await healthy("mike", "bravo");
    askAnew();
  });

  it("withdraws a join that is interrupted while the nodes take its configuration", LONG, async () => {
    const states = () => Promise.all((["mike", "bravo", "charlie"] as const).map(stateOf));
    const before = await states();
    await invite();
    const ended = join("charlie");
    const hasKey = () => lab.node("mike").has("/etc/ha.d/keys/charlie.pub");
    await waitFor("the key of charlie", hasKey, { timeoutMs: 60_000, everyMs: 5 });
    lab.node("charlie").signal("systole join", "SIGINT");
    expect(await ended).toMatchObject({ code: 1, reason: "interrupted" });
    await expect.poll(states, { timeout: 30_000 }).toEqual(before);
  });

  it("withdraws a join whose inviting daemon is killed", LONG, async () => {
    const before = await stateOf("bravo");
    await invite();
    const { ended } = await beginJoin("charlie");
    await lab.node("mike").killHard();
    expect(await ended).toMatchObject({ code: 124, mayStillHappen: true });
    await lab.node("mike").start();
    await expect.poll(() => stateOf("bravo"), { timeout: 90_000 }).toEqual(before);
  });

  it("takes two machines at once with the operator's tokens, and then has a majority", LONG, async () => {
    const tokens = ["4e9c01d7b2a86f35".repeat(2), "9b27f04c6ad1e583".repeat(2)];
    const run = (name: Name, input: string, ...words: string[]) =>
      lab.node(name).host.run([process.execPath, LAUNCHER, ...words], input, 200_000);
    const joins = (["charlie", "spare"] as const).map((name, index) =>
      run(name, `\uFEFF${tokens[index]}\r\n`, "join", NODES.mike, "--wait", "1m"),
    );
    const invited = await run("mike", tokens.join("\n"), "invite", "--token-file", "-");
    expect(invited.stdout).not.toContain(tokens[0]);
    expect(await Promise.all(joins)).toMatchObject([{ code: 0 }, { code: 0 }]);
    expect((await lab.node("mike").host.must(["ss", "-Hltn", "sport", "694"])).trim()).toBe("");
    await healthy("mike", "bravo", "charlie", "spare");
  });

  it("removes a node with its key and its requests, and the machine then serves nothing", LONG, async () => {
    await lab.systole("mike", "ban", "web", "spare");
    const edit = "defaults: { failure-timeout: 7m }";
    lab.node("charlie").write([{ path: YAML_FILE, text: `${lab.node("charlie").read(YAML_FILE)}${edit}\n` }]);
    expect(await json("bravo", "node", "delete", "spare")).toMatchObject({ code: 0, changed: true });
    // A file with an edit that was not applied keeps that, and loses the node.
    await expect.poll(() => lab.node("charlie").read(YAML_FILE), { timeout: 30_000 }).not.toContain("spare");
    expect(await lab.systole("charlie", "apply")).not.toContain("spare");
    await expect.poll(() => lab.node("mike").read(YAML_FILE), { timeout: 30_000 }).toContain(edit);
    expect(await json("spare", ...INIT)).toMatchObject({
      code: 1,
      reason: expect.stringContaining("deleted"),
    });
    expect(await json("bravo", "node", "delete", "spare")).toMatchObject({ code: 0, changed: false });
    expect(await json("bravo", "node", "delete", "sprae")).toMatchObject({ code: 1 });
    for (const name of ["mike", "bravo", "charlie"] as const)
      expect(filesOf(name)).not.toContain("keys/spare.pub");
    expect(await lab.systole("charlie", "status")).not.toContain("spare");
    expect(lab.node("spare").has("/var/lib/systole/newcomer")).toBe(true);
  });

  it("replaces a dead machine by one with another address", LONG, async () => {
    expect(await json("mike", "node", "replace", "charlie")).toMatchObject({ code: 1 });
    await lab.inject({ kind: "power-off", node: "charlie" });
    await expect
      .poll(async () => (await json("mike", "node", "replace", "charlie")).code, { timeout: 30_000 })
      .toBe(0);
    expect(await lab.systole("mike", "invite")).toContain("while charlie is dead");
    ({ token } = await json("mike", "node", "replace", "charlie"));
    expect(await join("spare", "--node", "charlie")).toMatchObject({ code: 0, changed: true });
    await healthy("mike", "bravo", "spare");
    expect(lab.node("bravo").read(YAML_FILE)).toContain(`charlie: { address: ${NODES.spare} }`);
    await lab.systole("mike", "move", "web", "charlie");
    await expect.poll(() => lab.holdersOf(ADDRESS), { timeout: 40_000 }).toEqual(["spare"]);
    expect(lost()).toEqual([]);
  });

  it("takes a replaced machine with its old files, also with the token on standard input", LONG, async () => {
    await lab.systole("bravo", "stop");
    ({ token } = await json("mike", "node", "replace", "bravo"));
    const command = [process.execPath, LAUNCHER, "join", NODES.mike, "--json"];
    const { stdout } = await lab.node("bravo").host.run(command, token, 200_000);
    expect(JSON.parse(stdout)).toMatchObject({ ok: true, changed: true });
    await healthy("mike", "bravo", "spare");
  });

  it(
    "takes a machine again that was deleted while it was cut off, and does not call it a node",
    LONG,
    async () => {
      await lab.inject({ kind: "pull-cable", node: "bravo" });
      expect(await json("mike", "node", "delete", "bravo")).toMatchObject({ code: 0 });
      await lab.inject({ kind: "mend" });
      await expect.poll(() => lab.status("bravo"), { timeout: 30_000 }).toBeUndefined();
      await lab.systole("mike", "invite", "--revoke");
      expect(await join("bravo")).toMatchObject({
        code: 1,
        reason: expect.stringContaining("no open invitation"),
      });
      await invite();
      expect(await join("bravo")).toMatchObject({ code: 0, changed: true });
      await healthy("mike", "bravo", "spare");
    },
  );

  it("lets only the majority of three serve", LONG, async () => {
    await lab.inject({ kind: "isolate", node: "spare" });
    await expect.poll(() => lab.holdersOf(ADDRESS).join(), { timeout: 30_000 }).toMatch(/^(mike|bravo)$/);
    await lab.inject({ kind: "mend" });
    await lab.settled("web charlie", ["mike", "bravo", "spare"]);
  });

  it("shrinks to one node, and a removed machine that starts again never serves", LONG, async () => {
    askAnew();
    for (const name of ["charlie", "bravo"])
      expect(await json("mike", "node", "delete", name)).toMatchObject({ code: 0 });
    await lab.node("bravo").start();
    const { length } = attempts;
    // Longer than initdead.
    await waitFor("25 s of requests", () => attempts.length > length + 1250, { timeoutMs: 60_000 });
    expect((await lab.status("bravo"))?.nodes[0]?.state).toBe("up");
    expect([lab.holdersOf(ADDRESS), lost()]).toEqual([["mike"], []]);
    await invite();
    expect(await join("bravo")).toMatchObject({ code: 0, changed: true });
  });
});

describeInLab("two nodes with copied files, the home rule and a shared key", () => {
  let lab: Lab;
  const { spare: _spare, ...nodes } = NODES;
  const ALL = ["mike", "bravo", "charlie"] as const;

  beforeAll(async () => {
    lab = await Lab.withFiles({ nodes, files: [NGINX], hasGateway: false });
    await lab.systole("mike", ...INIT, "--node", "bravo");
    const paths = [YAML_FILE, "/etc/ha.d/cluster.key"];
    lab.node("bravo").write(paths.map((path) => ({ path, text: lab.node("mike").read(path), mode: 0o600 })));
    await Promise.all([lab.node("mike").start(), lab.node("bravo").start()]);
    await lab.settled("web mike", ["mike", "bravo"]);
  });
  afterAll(() => lab.close());

  it("are sealed, take a third node, and then have a majority, with no request lost", LONG, async () => {
    const attempts = lab.askAlways(ADDRESS, 3000, 20);
    expect(await lab.run("bravo", "invite")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("systole keys seal"),
    });
    await lab.systole("bravo", "keys", "seal");
    const { token } = JSON.parse((await lab.run("bravo", "invite", "--json")).stdout);
    // Before the third node, whose join may end at any moment.
    expect(lab.node("mike").read(YAML_FILE)).toContain("quorum: [ majority ]");
    expect(await resultOf(lab.node("charlie"), ["join", NODES.bravo, token])).toMatchObject({
      code: 0,
      changed: true,
      reason: expect.stringContaining("With 3 nodes any one can fail"),
    });
    await lab.settled("web mike", ALL);
    const lost = attempts.filter(({ failure }) => failure !== undefined);
    expect(lost, `the nodes say: ${await lab.systole("mike", "events")}`).toEqual([]);
    await lab.inject({ kind: "isolate", node: "mike" });
    await expect.poll(() => lab.holdersOf(ADDRESS), { timeout: 30_000 }).toEqual(["bravo"]);
  });
});
