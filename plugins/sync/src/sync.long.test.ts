import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { errorText } from "@systole/core/errors";
import { loggerOf } from "@systole/core/ports";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { failure } from "../../../daemon/src/node/control/call-answers.js";
import { machine } from "../../../daemon/src/testkit/real-machine.js";
import { loadedFrom, makeWholeDirectory, SEED_SYSTOLE_YAML } from "../../../daemon/src/testkit/seed-files.js";
import { shownOf } from "./certificates.js";
import {
  checkList,
  inDirectory,
  MAX_FILE_BYTES,
  TEMPORARY,
  type Entry,
} from "../../../daemon/src/node/service-files/file-list.js";
import { GroupFiles } from "./group-files.js";
import { GroupSync } from "./group-sync.js";
import type { Service } from "./service-test.js";
import { MAX_KEPT, VersionStore, type Kept } from "./version-store.js";

const { signal } = new AbortController();
let root: string;
let service: Service;

beforeEach(() => {
  // In memory, because each change waits for the disk several times.
  root = fs.mkdtempSync(join(fs.existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "systole-sync-"));
  service = { group: "web", paths: [`${root}/here/site`], exclude: ["*.log"], copy: "auto", servers: [] };
});
afterEach(() => fs.rmSync(root, { recursive: true }));

const at = (node: string, name: string): string => join(root, node, "site", name);
const read = (node: string, name = "page"): string => fs.readFileSync(at(node, name), "utf8");
function write(node: string, name: string, text: string): void {
  fs.mkdirSync(dirname(at(node, name)), { recursive: true });
  fs.writeFileSync(at(node, name), text);
}

/** The nodes alpha and bravo, with equal files. The link `here` leads to the files of the node that is at work. */
async function pair(keeping = "") {
  const world = {
    serving: "alpha",
    isCut: false,
    failing: "",
    distrustful: "",
    keeping,
    events: [] as string[],
  };
  const nodes = new Map<string, GroupSync>();
  const on = (name: string): GroupSync => {
    fs.rmSync(`${root}/here`, { force: true });
    fs.symlinkSync(name, `${root}/here`);
    return nodes.get(name) as GroupSync;
  };
  const start = async (self: string): Promise<void> => {
    const common = { self, signal, log: loggerOf((_level, name) => void world.events.push(name)) };
    const files = new GroupFiles(machine, {
      ...common,
      store: await VersionStore.open(machine, join(root, self, "state")),
      programs: {
        run: async (step) => (world.failing === `${step} on ${self}` ? "no" : undefined),
        unproven: async () => (world.failing === `load on ${self}` ? "not loaded" : undefined),
        listens: async () => ({}),
        machineAddresses: () => [],
        trial: async () => ({ kind: "impossible", reason: "no mounts" }),
      },
    });
    const sync = new GroupSync({
      ...common,
      files,
      service: () => service,
      serves: () => world.serving.includes(self),
      peers: () => [{ name: self === "alpha" ? "bravo" : "alpha", state: world.isCut ? "dead" : "active" }],
      keepsFiles: world.keeping === self,
      isSound: () => true,
      hasActiveCopies: () => true,
      includeNewPaths: async () => false,
      isSealed: () => true,
      distrust: () => (world.distrustful === self ? "If it is safe, allow it" : undefined),
      call: async (node, _service, input) => {
        if (world.isCut) return { node, ...failure("dead", "dead") };
        try {
          const { ask } = input as { ask: string };
          const files = ask === "list" ? await on(node).files.list(service) : undefined;
          const ofAgent = files?.slice(0, 1).map((one) => ({ ...one, path: "/etc/nginx" })) ?? [];
          if (files) return { node, ok: true, value: { files: [...files, ...ofAgent] } };
          return { node, ok: true, value: await on(node).answer(input as never, self) };
        } catch (error) {
          return { node, ...failure("failed", errorText(error)) };
        } finally {
          on(self);
        }
      },
    });
    nodes.set(self, sync);
    await on(self).files.recover(service);
  };
  /** Returns the node's problem after two looks at its files. */
  const watch = async (name: string): Promise<string | undefined> => {
    await on(name).watch();
    await on(name).watch();
    return on(name).problem;
  };
  write("alpha", "page", "one");
  for (const name of ["alpha", "bravo"]) await start(name);
  await watch("alpha");
  return { world, on, start, watch };
}

describe("copies between two nodes", () => {
  it("follow deletions and changes of type, write through no link, and leave excluded files", async () => {
    const { watch, world } = await pair();
    for (const name of ["old/a", "becomes-link/a", "directory/a"]) write("alpha", name, "");
    fs.symlinkSync(root, at("bravo", "directory"));
    await watch("alpha");
    expect([fs.existsSync(`${root}/a`), read("bravo", "directory/a")]).toEqual([false, ""]);
    expect(world.events).toContain("sync.edits-replaced");
    write("bravo", "old/own.log", "own");
    for (const name of ["old", "becomes-link"]) fs.rmSync(at("alpha", name), { recursive: true });
    fs.symlinkSync("page", at("alpha", "becomes-link"));
    expect(await watch("alpha")).toBeUndefined();
    expect(fs.readlinkSync(at("bravo", "becomes-link"))).toBe("page");
    expect(fs.readdirSync(at("bravo", "old"))).toEqual(["own.log"]);
  });

  it.each([
    ["own/a", "SQLite format 3\0", "own/a belongs to a database"],
    ["own/PG_VERSION", "15", "own belongs to a database"],
    ["own/a", MAX_FILE_BYTES + 1, "own/a is larger than 16 MiB"],
  ])("go on beside %s with %j, and leave what the peer has there", async (name, content, problem) => {
    write("alpha", "own/a", "small");
    const { watch } = await pair();
    write("alpha", name, `${content}`);
    if (typeof content === "number") fs.truncateSync(at("alpha", name), content);
    write("alpha", "page", "two");
    expect(await watch("alpha")).toContain(problem);
    expect([read("bravo"), read("bravo", "own/a"), fs.readdirSync(at("bravo", "own"))]).toEqual([
      "two",
      "small",
      ["a"],
    ]);
  });

  it("delete nothing on a node whose keys are not to be trusted, until it allows that", async () => {
    const { watch, world } = await pair();
    write("alpha", "old", "old");
    await watch("alpha");
    world.distrustful = "bravo";
    fs.rmSync(at("alpha", "old"));
    expect([await watch("alpha"), read("bravo", "old")]).toEqual([
      expect.stringContaining("bravo copies no files. If it is safe"),
      "old",
    ]);
    world.distrustful = "";
    await watch("alpha");
    expect([await watch("alpha"), fs.existsSync(at("bravo", "old"))]).toEqual([undefined, false]);
  });

  it("wait for a choice after both have changed files during a partition", async () => {
    const { world, on, watch } = await pair();
    Object.assign(world, { isCut: true, serving: "alpha bravo" });
    for (const name of ["alpha", "bravo"]) {
      await on(name).watch();
      write(name, "page", name);
      await watch(name);
    }
    Object.assign(world, { isCut: false, serving: "alpha" });
    expect(await watch("alpha")).toContain("alpha and bravo have different changes");
    expect([read("alpha"), read("bravo")]).toEqual(["alpha", "bravo"]);
    await on("bravo").send("choice");
    expect([await watch("alpha"), read("alpha")]).toEqual([undefined, "bravo"]);
  });

  it("do not spread an emptied directory, an old backup, or the files of a new installation", async () => {
    const { start, watch } = await pair();
    fs.rmSync(at("alpha", "page"));
    expect(await watch("alpha")).toContain("are gone on alpha");
    write("alpha", "page", "old");
    await start("alpha");
    expect(await watch("alpha")).toContain("while it did not serve");
    fs.rmSync(`${root}/alpha/state`, { recursive: true });
    await start("alpha");
    expect([await watch("alpha"), read("alpha"), read("bravo")]).toEqual([undefined, "one", "one"]);
  });

  it("go on after an upgrade has changed a file on every node while it did not serve", async () => {
    const { world, watch } = await pair();
    world.serving = "bravo";
    await watch("alpha");
    for (const name of ["alpha", "bravo"]) write(name, "page", "upgraded");
    world.serving = "alpha";
    expect(await watch("alpha")).toBeUndefined();
    write("alpha", "page", "renewed");
    expect([await watch("alpha"), read("bravo")]).toEqual([undefined, "renewed"]);
  });

  it("go on when the serving node was upgraded first, and edited before the others were", async () => {
    const { world, watch } = await pair();
    world.serving = "bravo";
    await watch("alpha");
    write("alpha", "page", "upgraded");
    world.serving = "alpha";
    expect(await watch("alpha")).toContain("while it did not serve");
    write("alpha", "certificate", "renewed");
    write("bravo", "page", "upgraded");
    expect([await watch("alpha"), read("bravo", "certificate")]).toEqual([undefined, "renewed"]);
  });

  it("for a clone are made with an edit that is not loaded only without `follow`", async () => {
    const { world, watch } = await pair();
    world.failing = "load on alpha";
    write("alpha", "page", "copied");
    await watch("alpha");
    service = { ...service, follow: true };
    write("alpha", "page", "kept here");
    await watch("alpha");
    expect(read("bravo")).toBe("copied");
  });

  it("for a clone wait until the service has loaded a change, unless an operator asks", async () => {
    service = { ...service, follow: true };
    const { world, on, watch } = await pair();
    world.failing = "load on alpha";
    write("alpha", "page", "half");
    expect([await watch("alpha"), read("bravo")]).toEqual([undefined, "one"]);
    world.failing = "";
    await watch("alpha");
    await watch("alpha");
    expect(read("bravo")).toBe("half");
    world.failing = "load on alpha";
    write("alpha", "page", "asked for");
    await on("alpha").send("request");
    expect(read("bravo")).toBe("asked for");
    write("alpha", "page", "broken, so that the group moves");
    world.serving = "bravo";
    await watch("alpha");
    expect(read("bravo")).toBe("asked for");
  });

  it.each([
    [true, "page", undefined],
    [undefined, "page", /page does not exist/],
    [true, "directory", /directory does not exist/],
  ] as const)("with follow %s, after the listed %s was deleted", async (follow, name, problem) => {
    for (const one of ["directory/a", "other"]) write("alpha", one, "");
    const paths = ["directory", "other", "page"].map((one) => at("here", one));
    service = { ...service, paths, ...(follow && { follow }) };
    const { on, watch } = await pair();
    fs.rmSync(at("alpha", name), { recursive: true });
    const [own] = await on("alpha").send("request");
    expect(own?.reason).toMatch(problem ?? /source/);
    expect(fs.existsSync(at("bravo", name))).toBe(problem !== undefined);
    write("alpha", "other", "later");
    await watch("alpha");
    expect(read("bravo", "other")).toBe("later");
    expect(fs.existsSync(at("bravo", name))).toBe(problem !== undefined);
  });

  it("leave the files of a node that has joined with --keep-files, and report the difference when it lasts", async () => {
    write("bravo", "page", "own");
    const { on } = await pair("bravo");
    const compared = async (): Promise<string | undefined> => {
      await on("alpha").compare();
      return on("alpha").difference;
    };
    expect([read("bravo"), await compared()]).toEqual(["own", undefined]);
    expect(await compared()).toMatch(/site\/page \(between alpha and bravo/);
    await on("alpha").send("request");
    expect([read("bravo"), await compared()]).toEqual(["one", undefined]);
  });

  it("forget a failed copy when a peer's has succeeded", async () => {
    const { world, on } = await pair();
    world.failing = "test on bravo";
    write("bravo", "page", "broken");
    await on("bravo").send("choice");
    expect(on("bravo").problem).toBeDefined();
    world.failing = "";
    await on("alpha").send("choice");
    expect([on("bravo").problem, read("bravo")]).toEqual([undefined, "one"]);
  });

  it("include a change just before a move, and on request replace no edit of the standby", async () => {
    const { world, on, watch } = await pair();
    write("alpha", "page", "two");
    world.serving = "bravo";
    await watch("alpha");
    write("alpha", "page", "edited");
    expect((await on("bravo").send("request"))[1]).toMatchObject({
      node: "alpha",
      reason: expect.stringContaining("it has changes of its own"),
    });
    expect([read("alpha"), read("bravo")]).toEqual(["edited", "two"]);
  });

  it("are undone after a failed test in place, and repeat a failed reload", async () => {
    const { world, on, watch } = await pair();
    write("alpha", "page", "two");
    world.failing = "test on bravo";
    expect(await watch("alpha")).toContain(
      "bravo: the new files fail their test, so it would serve the earlier files",
    );
    expect(read("bravo")).toBe("one");
    world.failing = "reload on bravo";
    await watch("alpha");
    expect((await on("alpha").send("request"))[1]?.reason).toContain("did not load them");
  });

  it("do not begin on a former serving node when `copy` becomes auto", async () => {
    const { world, watch } = await pair();
    world.serving = "bravo";
    write("alpha", "page", "edited");
    for (const copy of ["manual", "auto"] as const) {
      service = { ...service, copy };
      await watch("alpha");
    }
    expect(read("bravo")).toBe("one");
  });

  it("are undone at the start after a crash", async () => {
    const { on, start } = await pair();
    const { store } = on("bravo").files;
    await store.update({ undo: store.record.version?.snapshot });
    for (const name of ["page", "new", `${TEMPORARY}1`]) write("bravo", name, "half");
    await start("bravo");
    expect([fs.readdirSync(at("bravo", "")), read("bravo")]).toEqual([["page"], "one"]);
  });

  it("keep a bounded number of versions, and restore one without touching paths that were added since", async () => {
    const { on } = await pair();
    const { store } = on("alpha").files;
    const [first] = store.record.kept as [Kept];
    await store.update({
      kept: Array.from({ length: MAX_KEPT }, (_, index) => ({ ...first, number: index + 1 })),
    });
    fs.writeFileSync(join(store.contents, "unused"), "");
    write("alpha", "page", "two");
    await on("alpha").send("request");
    expect(fs.readdirSync(store.contents)).not.toContain("unused");
    await expect(on("alpha").send("choice", 1)).rejects.toThrow("keeps no version 1");
    write("alpha", "../single", "added");
    service = { ...service, paths: [`${root}/here/single`, ...service.paths] };
    await on("alpha").send("choice", 4);
    expect([read("alpha"), read("bravo"), read("bravo", "../single")]).toEqual(["one", "one", "added"]);
  });
});

describe("lists of files", () => {
  it.each(["/other", "/site2", "/site/..", "/site/../other", "/site/link/a", "/site/.a.log", "/site/link"])(
    "from a peer cannot add %s",
    (path) => {
      const entry = (name: string, kind: Entry["kind"] = "directory"): Entry => ({
        path: name,
        kind,
        content: "",
        mode: 0,
        owner: "",
        bytes: 0,
        modifiedMs: 0,
      });
      const list = [entry("/site"), entry("/site/link", "link"), entry(path)];
      expect(() => checkList(list, { ...service, paths: ["/site"] })).toThrow(`${path} is not among`);
    },
  );

  it("refuse a directory that has become a link", async () => {
    write("here", "data", "");
    fs.symlinkSync(root, at("here", "link"));
    await expect(inDirectory(machine, at("here", "link/a"), service, async () => 0)).rejects.toThrow(
      "by a link",
    );
  });
});

it.each([
  ["/a.conf", 0o644, "# x\n-----BEGIN EC PRIVATE KEY-----\nabc"],
  ["/a.json", 0o644, '{"d": "abc", "kty": "RSA"}'],
  ["/ticket.key", 0o644, "abc"],
  ["/a.conf", 0o640, "abc"],
  ["/a.der", 0o644, "\0abc"],
])("diff withholds %s with mode %i and %j", (path, mode, text) => {
  expect(Object.keys(shownOf({ path, mode }, Buffer.from(text)))).toEqual(["withheld"]);
});

describe("`sync` in systole.yaml", () => {
  function problemsOf(text: string): readonly string[] {
    const { problems } = loadedFrom(makeWholeDirectory(SEED_SYSTOLE_YAML + text));
    return problems.map(({ message }) => message);
  }

  it("as docs/guides/sync-files.md shows it needs only encrypted packets", () => {
    const page = fs.readFileSync(new URL("../../../docs/guides/sync-files.md", import.meta.url), "utf8");
    expect(problemsOf(/```yaml\n([^`]*)/.exec(page)?.[1] ?? "")).toEqual([
      expect.stringContaining("systole keys seal"),
    ]);
  });

  it.each([
    ["wbe: { paths: [/a] }", 'no group "wbe"'],
    ["web: { paths: [nginx] }", "absolute path"],
    ["web: { paths: [/a/..] }", "each node needs its own"],
    ["web: { paths: [/a/, /a/b] }", "overlaps with /a,"],
    ["web: { paths: [/var/lib/mysql] }", "database"],
    ["web: { paths: [/etc/letsencrypt/live] }", "has only links"],
    ["web: { paths: [/a], test: nginx -t }", "write a list"],
  ])("refuses %s", (text, message) => {
    expect(problemsOf(`sync: { ${text} }\n`).join()).toContain(message);
  });
});
