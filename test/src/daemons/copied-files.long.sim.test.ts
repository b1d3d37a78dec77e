// Everyday work on clusters whose files are written and copied by hand.
import { expect, it } from "vitest";
import { expectNoLoss } from "./client.js";
import { HEARTBEAT_PAIR, sharedKey, withFiles } from "./clusters.js";
import type { SimulatedMachine as Machine } from "./machine/machine.js";
import { copy, replace, start, stop, textOf } from "./operator.js";
import { ask, DONE, failed, saying, UNCHANGED } from "./results.js";
import { YAML } from "./simulated-daemons.js";

it("changes groups, the key and the nodes of a cluster with a shared key, and loses no request", async () => {
  const files = sharedKey(3);
  const { cluster, alpha, bravo, charlie, delta, all, read, settled, healthy } = await withFiles(3, {
    ...files,
    [YAML]: `isolation: release\n${files[YAML]}`,
  });
  const four = [...all, delta];
  const atRest = (nodes = all) => settled("web alpha, page bravo", nodes).then(() => healthy(nodes));
  const restart = (one: Machine) => stop(one).then(() => start(one));
  const quietly = async (one: Machine, line: string, words = "") =>
    expect(await one.systole(line)).toEqual({ code: 0, err: "", out: saying(words) });
  expectNoLoss(cluster);
  replace(bravo, /$/, "  page: { resources: [192.0.2.21/24/eth0], prefer: [bravo], failback: auto }\n");
  await quietly(bravo, "apply", "page added");
  await atRest();
  for (const text of read()) expect(text).toContain("page:");

  const [old, next] = ["cluster", "second"].map(
    (name, at) => `{ id: ${at + 1}, method: sha1, key: { file: ${name}.key } }`,
  );
  for (const one of four) one.write("/etc/ha.d/second.key", "the-second-key-of-this-test\n", 0o600);
  for (const step of [`1, keys: [${old}, ${next}]`, `2, keys: [${old}, ${next}]`, `2, keys: [${next}]`])
    for (const one of all)
      await quietly(replace(one, /(?<=authentication: ).*/, `{ sign: ${step} }`), "reload");
  await restart(charlie);
  await atRest();
  expect(textOf(charlie)).toContain(`keys: [${next}]`);

  await quietly(alpha, "node add delta=192.0.2.4", "copy ");
  copy(alpha, delta, YAML);
  await start(delta);
  await atRest(four);
  for (const one of four) await restart(one).then(() => atRest(four));
  await quietly(bravo, "node delete delta");
  await atRest();
  expect([delta.daemon, read().join().includes("delta")]).toEqual([undefined, false]);

  await quietly(
    replace(alpha, /^(?=media:)/m, "  delta: { address: 192.0.2.4 }\n"),
    "apply",
    "new nodes: delta",
  );
  copy(alpha, delta, YAML);
  await start(delta);
  await atRest(four);
});

it("keeps standby through a restart, and obeys bans and maintenance, with heartbeat's files", async () => {
  const { alpha, settled } = await withFiles(2, HEARTBEAT_PAIR);
  expect(await ask(alpha, "node standby")).toMatchObject(DONE);
  await stop(alpha);
  await start(alpha);
  await settled(/ bravo$/);
  expect([await ask(alpha, "node standby"), await ask(alpha, "node online")]).toMatchObject([
    UNCHANGED,
    DONE,
  ]);
  await settled(/ alpha$/);
  const ban = `ban ${(await alpha.status()).groups[0]?.key}`;
  await alpha.must("maintenance on");
  expect(await ask(alpha, ban)).toMatchObject(failed("maintenance"));
  for (const line of ["maintenance off", ban]) await alpha.must(line);
  await settled(/ bravo$/);
  expect(await alpha.must("status")).not.toMatch(/refused|decides/);
});

it("applies a systole.yaml that needs no placement", async () => {
  const { alpha, bravo } = await withFiles(2, sharedKey(2, ""));
  replace(alpha, /$/, "  www: { resources: [192.0.2.21/24/eth0], failback: auto, prefer: [bravo] }\n");
  for (const result of [DONE, UNCHANGED]) expect(await ask(alpha, "apply")).toMatchObject(result);
  expect(textOf(bravo)).toContain("192.0.2.21/");
});
