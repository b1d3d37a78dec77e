// The migration of the state directory, with a file of each old form, on a disk that loses what was not flushed.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { migrateState } from "../../../daemon/src/migrate/migrate.js";
import { joined, machines, STATE } from "./clusters.js";
import { filesOf } from "./machine/files.js";
import type { SimulatedMachine } from "./machine/machine.js";

/** Half of what a write or a flush takes, so that the power fails between any two of them. */
const STEP_MS = 0.025;

function released(release: string, name: string): string {
  const archive = fileURLToPath(new URL(`../../released/data-${release}.tar.gz`, import.meta.url));
  return execFileSync("tar", ["-xzOf", archive, `three-nodes/alpha/state/${name}`], { encoding: "utf8" });
}

function stored(value: object): string {
  const text = JSON.stringify(value);
  return `systole-store-1 ${text.length} ${createHash("sha256").update(text).digest("hex")}\n${text}`;
}

const FALLBACK = { number: 2, snapshot: "b".repeat(64), paths: ["/etc/nginx/nginx.conf"] };
const OLD: Readonly<Record<string, string>> = {
  policy: released("0.1.0", "policy"),
  "policy.prev": released("0.1.0", "policy.prev"),
  "journal/journal.jsonl": released("0.1.0", "journal/journal.jsonl"),
  "sync/web/versions": released("1.0.0", "sync/web-4b5e57f6/versions"),
  "sync/db/versions": stored({ id: "1", kept: [], fallback: FALLBACK }),
  "sync/mail/versions": "damaged",
  "history.json": JSON.stringify({ groups: [{ track: [{ nodes: [], bridgedBy: "alpha" }] }] }),
};

async function withOldState(): Promise<SimulatedMachine> {
  const { alpha } = await machines(1);
  alpha.flushMs = 2 * STEP_MS;
  alpha.programs.set("migrate", async (process) => (await migrateState(filesOf(process), STATE), 0));
  writeOldState(alpha);
  return alpha;
}

function writeOldState(machine: SimulatedMachine): void {
  machine.files.remove(STATE, "tree");
  for (const [name, text] of Object.entries(OLD)) machine.write(`${STATE}/${name}`, text);
}

const contents = (machine: SimulatedMachine): Record<string, string | undefined> =>
  Object.fromEntries([...Object.keys(OLD), "format"].map((name) => [name, machine.read(`${STATE}/${name}`)]));

const valueOf = (machine: SimulatedMachine, name: string): unknown =>
  JSON.parse(machine.read(`${STATE}/${name}`)?.split("\n").at(-1) ?? "");

it("converts each old form, and leaves a damaged file alone", async () => {
  const alpha = await withOldState();
  expect(await alpha.run("migrate")).toMatchObject({ code: 0 });
  for (const name of ["policy", "policy.prev"])
    expect(valueOf(alpha, name)).toMatchObject({ record: { history: { seen: { alpha: 7 } } } });
  expect(valueOf(alpha, "sync/web/versions")).toMatchObject({ found: [expect.stringMatching(/^3d91d3eb/)] });
  expect(valueOf(alpha, "sync/db/versions")).toEqual({ id: "1", kept: [], replacedEdits: [FALLBACK] });
  expect(valueOf(alpha, "history.json")).toEqual({ groups: [{ track: [{ nodes: ["alpha"] }] }] });
  expect(contents(alpha)).toMatchObject({
    "journal/journal.jsonl": expect.stringContaining('"cause":"operator"'),
    "sync/mail/versions": "damaged",
    format: "1\n",
  });
});

it("keeps the signs that a file is from a backup, and of when the last daemon ran", async () => {
  const alpha = await withOldState();
  const modifiedMs = alpha.world.wallMs - 3_600_000;
  const paths = [`${STATE}/policy`, `${STATE}/history.json`];
  for (const path of paths) alpha.files.change(path, { modifiedMs });
  await alpha.run("migrate");
  expect(paths.map((path) => alpha.files.info(path).mtimeMs)).toEqual([modifiedMs, modifiedMs]);
});

it("ends with the same files after a power cut at any step", async () => {
  const alpha = await withOldState();
  await alpha.run("migrate");
  const migrated = contents(alpha);
  const halfDone = new Set<string>();
  for (let step = 0, isCut = true; isCut; step += 1) {
    writeOldState(alpha);
    const running = alpha.run("migrate");
    const cut = new Promise<void>((resolve) =>
      alpha.world.after(step * STEP_MS, () => resolve(alpha.cutPower())),
    );
    isCut = (await running).code === null;
    await alpha.world.until(cut);
    const left = Object.entries(contents(alpha));
    expect(left.filter(([name, text]) => text !== OLD[name] && text !== migrated[name])).toEqual([]);
    halfDone.add(left.flatMap(([name, text]) => (text === OLD[name] ? [] : name)).join());
    alpha.powerOn();
    expect(await alpha.run("migrate")).toMatchObject({ code: 0 });
    expect(contents(alpha)).toEqual(migrated);
  }
  // Before the first file, and after each of six files and the stamp.
  expect(halfDone.size).toBe(8);
});

it("changes nothing beside a running daemon, and refuses the format of a later release", async () => {
  const { alpha } = await joined(1);
  expect(alpha.read(`${STATE}/format`)).toBe("1\n");
  alpha.files.remove(`${STATE}/format`);
  expect((await alpha.systole("run")).err).toContain("a daemon is already running");
  expect(alpha.read(`${STATE}/format`)).toBeUndefined();
  await alpha.must("stop");
  alpha.write(`${STATE}/format`, "2\n");
  await expect(alpha.must("run")).rejects.toThrow(/format 2.*install the later release/s);
});
