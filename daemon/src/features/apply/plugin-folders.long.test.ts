// Tests which code of a plugin's folder is applied, and which folders a node may replace.
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, it, vi } from "vitest";
import { packedPlace } from "../../node/plugins/locate-plugin.js";
import { entriesIn } from "../../node/reconfigure/plugin-copies.js";
import { machine } from "../../testkit/real-machine.js";
import { type HaDirectory, makeHaDirectory } from "../../testkit/seed-files.js";
import { copyFolders, withPackedFolders } from "./plugin-folders.js";

vi.setConfig({ testTimeout: 120_000 });

const FILE = "plugins: [{ use: ./wall }]\n";
const warn = vi.fn<(sentence: string) => void>();
let ha: HaDirectory;
beforeEach(() => void (ha = makeHaDirectory({ "wall/package.json": "{}", "wall/index.js": "first" })));

const packed = (running: string, hasNewCode = false): Promise<string> =>
  withPackedFolders(
    machine,
    FILE,
    { text: running, haDir: ha.path, revision: "1", edited: [], isChanging: false },
    { hasNewCode: () => hasNewCode, warn },
  );
const codeIn = (folder = join(ha.path, "wall")): string => readFileSync(join(folder, "index.js"), "utf8");
const codeOf = (text: string): string => codeIn(packedPlace(ha.path, entriesIn(text)[0]?.digest ?? ""));

it("packs each edit, and replaces only a copy that nobody has edited", async () => {
  const first = await packed("");
  expect(await packed(first)).toBe(first);
  ha.write("wall/index.js", "second");
  const second = await packed(first);
  expect([first, second].map(codeOf)).toEqual(["first", "second"]);
  const after = (text: string) => copyFolders(machine, text, ha.path).then(() => codeIn());
  expect(await after(first)).toBe("second");
  rmSync(join(ha.path, "wall"), { recursive: true });
  expect([await after(first), await after(second)]).toEqual(["first", "second"]);
  expect(await packed(first)).toBe(first);
  ha.write("wall/.git/HEAD", "");
  expect(await after(first)).toBe("second");
});

it("leaves out a folder that is older than the code in use", async () => {
  const running = `plugins: [{ use: ./wall, digest: "sha256:${"a".repeat(64)}" }]`;
  ha.write(`packed-plugins/${"a".repeat(64)}.tgz`, "");
  expect(entriesIn(await packed(running))).toEqual(entriesIn(running));
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("wall is older than the code in use"));
});

it("packs a folder that the daemons have loaded only when it has new code", async () => {
  expect(await packed(FILE)).toBe(FILE);
  expect(codeOf(await packed(FILE, true))).toBe("first");
});
