// A state that a later version has saved is refused and left as it is.
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { nextIdentity, readState } from "../runtime/saved-state.js";
import { FileStore } from "./node-store.js";

let directory: string;
let store: FileStore;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), "systole-state-"));
  store = new FileStore(directory);
});

afterEach(() => rm(directory, { recursive: true }));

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
