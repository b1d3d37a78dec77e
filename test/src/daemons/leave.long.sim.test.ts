// `systole leave`, until no node is left. test/src/systemd/readme.machine.test.ts has the units.
import { expect, it } from "vitest";
import { expectNoLoss } from "./client.js";
import { CONF, joined, sharedKey, STATE, withFiles } from "./clusters.js";
import type { SimulatedMachine as Machine } from "./machine/machine.js";
import { filesBelow } from "./machine/service.js";
import { fileOf, isolate, join, nodesOn, set, textOf, when } from "./operator.js";
import { ask, DONE, refused } from "./results.js";
import { ADDRESS } from "./simulated-daemons.js";

const withSites = (count: number) => joined(count, (one) => one.write(CONF, one.name));

/** `site`: the node whose configuration of nginx the machine has afterwards. */
async function leave(one: Machine, site: string, options = ""): Promise<void> {
  expect(await ask(one, `leave ${options}`)).toMatchObject(DONE);
  const state = one.files
    .list(STATE)
    .filter((name) => !/^(journal|generation|saved-|systole\.log)/.test(name));
  expect([one.files.list("/etc/ha.d"), state, one.read(CONF)]).toEqual([[], [], site]);
  await when(one, () => one.daemon === undefined);
}

/** The texts of nginx's configuration that `leave` has saved. */
function savedSites(one: Machine) {
  const paths = filesBelow(one.files, STATE).filter(
    (path) => path.includes("/saved-") && path.endsWith(CONF),
  );
  return paths.map((path) => one.read(path));
}

it("refuses if the others would lose the quorum, or nobody can take over", async () => {
  const { alpha, bravo, charlie, settled } = await joined(3);
  await charlie.must("stop");
  await settled("web alpha", [alpha, bravo]);
  expect(await ask(bravo, "leave")).toMatchObject(refused("unreachable (charlie)"));
  await alpha.must("node standby bravo");
  expect(await ask(alpha, "leave")).toMatchObject(refused("no other node can serve web"));
  for (const line of ["node online bravo", "maintenance on"]) await alpha.must(line);
  expect(await ask(alpha, "leave")).toMatchObject(refused("maintenance"));
});

it("hands over without a lost request and gives the files back, and needs --force when cut off", async () => {
  const { cluster, alpha, bravo, charlie, settled } = await withSites(3);
  await alpha.must("move web charlie");
  expectNoLoss(cluster);
  await leave(charlie, "charlie");
  expect(charlie.files.list(STATE).join()).not.toContain("saved-");
  expect(await nodesOn(bravo)).toBe("alpha,bravo");
  expect(textOf(bravo, "/etc/ha.d/keys/revoked")).toContain("charlie");
  await join(charlie, alpha, "--replace-files");
  await settled();
  const mend = isolate(charlie);
  await cluster.until(async () => /alpha +offline.*bravo +offline/s.test(await charlie.must("status")));
  expect(await ask(charlie, "leave")).toMatchObject(refused("cannot reach any other node"));
  await leave(charlie, "alpha", "--force --keep-files");
  mend();
  await alpha.must("node delete charlie");
});

it("keeps the site on the last living node, and saves its own, earlier versions and the configuration", async () => {
  const { cluster, alpha, bravo, allHave, servedBy } = await withSites(2);
  alpha.write(CONF, "newest");
  await allHave("newest", CONF);
  alpha.cutPower();
  await servedBy("bravo");
  await cluster.pass(5000);
  await leave(bravo, "newest", "--force --yes");
  expect(savedSites(bravo).toSorted()).toEqual(["alpha", "bravo"]);
  expect(filesBelow(bravo.files, STATE).join()).toMatch(/saved-\w+\/ha\.d\/systole\.yaml/);
});

it("saves an edit that no peer has, when it gives the machine its own files back", async () => {
  const { bravo } = await withSites(2);
  bravo.write(CONF, "only here");
  await leave(bravo, "bravo");
  expect(savedSites(bravo)).toContain("only here");
});

it("names the copied files that stay", async () => {
  const { cluster, alpha, bravo } = await withSites(2);
  const key = "/etc/shop.key";
  alpha.write(key, "secret", 0o600);
  await set(alpha, { sync: { web: { paths: ["/etc/nginx", key], copy: "auto" } } }).must("apply");
  await cluster.until(() => bravo.files.exists(key));
  expect(await bravo.must("leave")).toContain(`left ${key} as`);
});

it("finishes a run that was killed, and ends the cluster only with --force", async () => {
  const { cluster, alpha, bravo, servedBy } = await withSites(2);
  void alpha.systole("leave");
  await when(alpha, () => alpha.files.exists(`${STATE}/newcomer`));
  alpha.process("leave")?.signal("SIGKILL");
  await leave(alpha, "alpha");
  await cluster.until(() => !textOf(bravo).includes("alpha"));
  await servedBy("bravo");
  expect(await ask(bravo, "leave")).toMatchObject(refused("last node"));
  await leave(bravo, "alpha", "--force");
  expect(bravo.card.has(ADDRESS)).toBe(false);
});

it("lets either node serve alone as soon as it returns", async () => {
  const { alpha, charlie, servedBy } = await joined(3);
  expect(await ask(charlie, "leave")).toMatchObject(DONE);
  alpha.cutPower();
  await servedBy("bravo");
});

it.each([2, 3])("stays a member of %i if its peer dies before the commit", async (count) => {
  const { alpha, bravo, all, settled } = await joined(count);
  const leaving = ask(bravo, "leave");
  await when(bravo, () => bravo.files.exists(`${STATE}/newcomer`));
  alpha.cutPower();
  expect(await leaving).toMatchObject({ ok: false, mayStillHappen: true });
  await settled(/web \w/, all.slice(1));
});

it("keeps one of two nodes that leave at once", async () => {
  const { all, servedBy } = await joined(2);
  const outcomes = await Promise.all(all.map((one) => one.systole("leave")));
  expect(outcomes.filter(({ code }) => code === 0)).toHaveLength(1);
  await servedBy(...all.flatMap(({ name, daemon }) => (daemon ? name : [])));
});

it.each(["charlie", "bravo charlie"])("follows `node delete %s` with a shared key", async (names) => {
  const { alpha, charlie } = await withFiles(3, sharedKey(3));
  await alpha.must(`node delete ${names}`);
  expect(await ask(charlie, "leave")).toMatchObject(DONE);
});

it("gets no machine fenced, when two leave at once", async () => {
  const { cluster, alpha, bravo, charlie, delta } = await joined(4);
  await set(alpha, {
    plugins: [...fileOf(alpha).plugins, { use: "fence-meatware" }],
    fence: ["meatware"],
  }).must("apply");
  await Promise.all([alpha, delta].map((one) => one.must("leave")));
  expect(textOf(bravo) + textOf(charlie)).not.toMatch(/alpha|delta/);
  expect(cluster.events("fence.needed")).toEqual([]);
});
