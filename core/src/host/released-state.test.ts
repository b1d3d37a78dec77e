// Every later version can read the complete state that version 0.1.0 has saved (core/golden/state-0.1.0).
import { cp, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterEach, beforeEach, expect, test } from "vitest";
import { readSavedNodes } from "../engine/index.js";
import { decodeRecord } from "../engine/record/kept-record.js";
import { FenceHistory } from "../runtime/fencing/fence-history.js";
import { nextIdentity, readState } from "../runtime/saved-state.js";
import { FileStore } from "./node-store.js";

const RELEASED = fileURLToPath(new URL("../../golden/state-0.1.0", import.meta.url));
let directory: string;
let store: FileStore;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), "systole-released-"));
  await cp(RELEASED, directory, { recursive: true });
  store = new FileStore(directory);
});

afterEach(() => rm(directory, { recursive: true }));

test("the state of 0.1.0 can be read completely", async () => {
  const random = (): Uint8Array => new Uint8Array(16);
  const { generation, uuid } = await nextIdentity(store, 0, random);
  expect(generation).toBe(1_797_935_565);
  expect(Buffer.from(uuid).toString("hex")).toBe("f61f1442a3895e5393ad839fcb343901");

  const { nodes } = readSavedNodes(await readState(store, "nodes"));
  expect(nodes.map(({ name }) => name)).toEqual(["alpha", "bravo", "charlie"]);

  const policy = (await readState(store, "policy")) as { epochs: object; record: unknown };
  expect(policy.epochs).toMatchObject({ db: 3, web: 2, "metrics@charlie": 4 });
  expect(decodeRecord(policy.record)).toMatchObject({
    kind: "kept",
    kept: {
      record: {
        version: 7,
        maintenance: ["copy"],
        attributes: { charlie: { rack: "r7" } },
        configuration: expect.stringContaining("cluster: shop"),
      },
    },
  });

  const history = new FenceHistory(await readState(store, "fencing"), "alpha", () => undefined);
  expect(history.all().map(({ how }) => how)).toEqual([
    "an operator says that it is off",
    "reset by meatware, unverified",
  ]);
});

test("a state of a later version is refused and not changed", async () => {
  for (const name of ["policy", "nodes", "fencing"] as const) {
    await store.write(name, new TextEncoder().encode('{"version":2}'));
    const before = await contents();
    await expect(readState(store, name)).rejects.toMatchObject({
      code: "STORE_FAILED",
      message: expect.stringMatching(
        new RegExp(`the file ${name} .* later version of Systole.*install that version`),
      ),
    });
    expect(await contents()).toEqual(before);
  }
});

test("a file of a later version is neither read nor overwritten, whatever its size", async () => {
  for (const rest of ["1 abc\nx", `1 abc\n${"x".repeat(2_000_000)}`]) {
    await writeFile(join(directory, "uuid"), `systole-store-2 ${rest}`);
    const before = await contents();
    const refused = { code: "STORE_FAILED", message: expect.stringContaining("install that version again") };
    await expect(nextIdentity(store, 0, () => new Uint8Array(16))).rejects.toMatchObject(refused);
    await expect(store.write("uuid", new Uint8Array(16))).rejects.toMatchObject(refused);
    expect((await contents()).get("uuid")).toBe(before.get("uuid"));
  }
});

async function contents(): Promise<ReadonlyMap<string, string>> {
  const names = await readdir(directory);
  return new Map(
    await Promise.all(
      names.map(async (name) => [name, await readFile(join(directory, name), "latin1")] as const),
    ),
  );
}
