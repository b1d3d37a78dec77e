import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { storeIn } from "../../../daemon/src/kit/stored.js";
import { machine } from "../../../daemon/src/testkit/real-machine.js";
import { setAside } from "./set-aside.js";
import { VersionStore } from "./version-store.js";

const snapshot = "0".repeat(64);

async function storeWith(record: object) {
  const directory = mkdtempSync(join(tmpdir(), "systole-versions-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const text = JSON.stringify({ id: "a", kept: [], ...record });
  await storeIn(machine.files, directory).write("versions", Buffer.from(text));
  return VersionStore.open(machine, directory);
}

it("gives a replaced edit up only for a later edit of the same file", async () => {
  const store = await storeWith({
    kept: [{ number: 30, atMs: 0, origin: "", fingerprint: snapshot, snapshot }],
  });
  const earlier = Array.from({ length: 20 }, (_, number) => ({
    number,
    snapshot,
    paths: [`/etc/${number}`],
  }));
  expect(setAside(store, earlier, ["/etc/0"])).toEqual([
    ...earlier.slice(1),
    { number: 30, snapshot, paths: ["/etc/0"] },
  ]);
});
