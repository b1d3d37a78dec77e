// Three nodes with a shared key get a new one, and encrypted packets, by one command each, while a client sends requests.
import { expect, it } from "vitest";
import { expectNoLoss } from "./client.js";
import { KEY, sharedKey, STATE, withFiles } from "./clusters.js";
import { filesBelow } from "./machine/service.js";
import { replace, start, stop, textOf, when } from "./operator.js";
import { ask, DONE, failed, refused, UNCHANGED } from "./results.js";
import { YAML } from "./simulated-daemons.js";

const FILES = sharedKey(3);

async function three() {
  const site = await withFiles(3, FILES);
  const { cluster, alpha, bravo, all, read } = site;
  expectNoLoss(cluster, "alpha");
  /** Finds every node content with its own file after an `apply`. */
  const applyEdit = async () => {
    await replace(bravo, /\[ ?alpha ?\]/, "$&, stickiness: 10").must("apply");
    for (const one of all) await one.must("plan");
    for (const text of read()) expect(text).toContain("stickiness: 10");
  };
  return { ...site, applyEdit, halfRotated: () => when(alpha, () => textOf(alpha).includes("sign: 2")) };
}

it("changes nothing while a node is down, and gives the lock to one of two rotations", async () => {
  const { alpha, bravo, charlie, all, settled, applyEdit } = await three();
  await stop(charlie);
  for (const line of ["keys seal", "keys rotate"])
    expect(await ask(alpha, line)).toMatchObject(
      refused(/^nothing was changed: no answer from charlie: its daemon is stopped$/),
    );
  expect([textOf(alpha), alpha.files.exists("/etc/ha.d/keys")]).toEqual([FILES[YAML], false]);
  await start(charlie);
  await settled("web alpha");
  const results = await Promise.all([alpha, bravo].map((one) => ask(one, "keys rotate")));
  expect(results.toSorted((one, other) => one.code - other.code)).toMatchObject([
    DONE,
    refused("is under way"),
  ]);
  expect(alpha.read(KEY)).toMatch(/^[0-9a-f]{64}\n$/);
  for (const one of all)
    expect([KEY, YAML, `${KEY}.rotating-2`].map((path) => one.read(path))).toEqual([
      alpha.read(KEY),
      FILES[YAML],
      undefined,
    ]);
  await applyEdit();
});

it("finishes a rotation whose command is killed, and keeps its key out of the job and the logs", async () => {
  const { cluster, alpha, bravo, charlie, halfRotated } = await three();
  const killed = bravo.systole("keys rotate");
  await halfRotated();
  bravo.process("rotate")?.signal("SIGKILL");
  expect((await killed).code).toBeNull();
  expect(await charlie.must("update --follow")).toMatch(
    /^rotation of the shared key, started on bravo\n.*sign with key 1\n.*share a new key/s,
  );
  expect(alpha.read(KEY)).not.toBe(FILES[KEY]);
  const written = [...cluster.story(), ...filesBelow(bravo.files, STATE).map((path) => bravo.read(path))];
  expect(written.join()).not.toContain(textOf(alpha, KEY).trim());
});

it("refuses other changes during a rotation, and finishes it when its node has been lost", async () => {
  const { cluster, alpha, bravo, charlie, settled, halfRotated } = await three();
  void charlie.systole("keys rotate");
  await halfRotated();
  charlie.cutPower();
  await cluster.until(async () =>
    expect(await bravo.must("update --status")).toContain("alpha takes over the job from charlie"),
  );
  const reason =
    "a rotation of the shared key, started on charlie, is under way; `systole update --follow` shows it";
  for (const line of ["apply", "node delete charlie", "update -- true"])
    expect(await ask(bravo, line)).toMatchObject(failed(reason));
  await start(charlie);
  expect(await bravo.must("update --follow")).toContain("share a new key");
  await settled("web alpha");
  expect(alpha.read(KEY)).not.toBe(FILES[KEY]);
});

it("frees the lock if a node stays away, and finishes with the next command", async () => {
  const { bravo, charlie, read, settled, halfRotated } = await three();
  const result = ask(bravo, "keys rotate --timeout 8");
  await halfRotated();
  charlie.cutPower();
  expect(await result).toMatchObject({
    ...failed(/charlie.*run the command again/, 124),
    mayStillHappen: true,
  });
  await start(charlie);
  await settled("web alpha");
  expect(await ask(charlie, "keys rotate")).toMatchObject(DONE);
  expect([...read(), ...read(`${KEY}.rotating-2`).filter(Boolean)]).toEqual(
    Array(3).fill(expect.not.stringContaining("rotating")),
  );
});

it("seals after an interruption, stays so with an older text in the record, and rotates the keys of all", async () => {
  const { cluster, alpha, bravo, charlie, all, read, settled, applyEdit } = await three();
  await replace(bravo, /$/, "defaults: { failure-timeout: 7m }\n").must("apply");
  const killed = alpha.systole("keys seal");
  await when(bravo, () => textOf(bravo).includes("receive-only"));
  alpha.process("seal")?.signal("SIGKILL");
  expect((await killed).code).toBeNull();
  expect(await charlie.must("update --follow")).toContain("only encrypted packets now");
  for (const one of all) await one.must("plan");
  await bravo.must("reload");
  await alpha.must("restart-daemon");
  await stop(charlie);
  await start(charlie);
  await settled("web alpha");
  await applyEdit();
  expect(await ask(alpha, "keys seal")).toMatchObject(UNCHANGED);
  for (const text of read()) expect(text).toMatch(/^# The shop.*# shared.*mode: enforce/s);
  const keys = () =>
    all.flatMap(({ name }) => textOf(alpha, `/etc/ha.d/keys/${name}.pub`).split("\n").slice(1, -1));
  const before = keys();
  expect(await ask(bravo, "keys rotate --all")).toMatchObject(DONE);
  await cluster.until(() => expect(keys().map((key) => before.includes(key))).toEqual([false, false, false]));
});

it("changes no key and no member while an update has stopped, but takes a file and revokes a key", async () => {
  const { alpha, bravo, charlie, applyEdit } = await three();
  for (const line of ["keys rotate", "keys seal"]) await alpha.must(line);
  expect(await ask(bravo, "update --nodes charlie --reboot never -- false")).toMatchObject({
    state: "stopped",
  });
  const reason =
    "nothing was changed: an update, started on bravo, has stopped at charlie; `systole update --status` shows it";
  for (const line of ["keys seal", "keys rotate", "keys rotate --all", "node delete bravo"])
    expect(await ask(alpha, line)).toMatchObject({ code: 1, reason });
  expect(await ask(bravo, "leave --yes")).toMatchObject(failed("has stopped at charlie"));
  await applyEdit();
  await stop(charlie);
  expect(await alpha.must("keys revoke --force charlie")).toContain("bravo has revoked it too");
  for (const one of [alpha, bravo])
    expect((await ask(one, "keys status")).revoked).toMatchObject([{ node: "charlie" }]);
});
