// Tests with which configuration a daemon starts whose file has edits.
import { beforeEach, expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { type HaDirectory, makeWholeDirectory, seedMachine } from "../../testkit/seed-files.js";
import { startingConfiguration } from "./starting-configuration.js";
import { writeStoredState } from "./stored-state.js";

const QUORUM = "plugins: [{ use: quorum-majority }]\nquorum: [majority]\n";
const FILE = `policy: placement
nodes: { master: {}, second: {}, third: {} }
media: [{ broadcast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
${QUORUM}groups:
  web: { resources: [10.10.180.220/24/eth0] }
`;
const SLOWER = `${FILE}timings: { deadtime: 9s }\n`;
const current = { id: "1", text: FILE, files: {} };

let made: HaDirectory;
beforeEach(() => void (made = makeWholeDirectory(FILE)));

async function started(file: string) {
  made.write("systole.yaml", file);
  const options = { haDirectory: made.path, node: "master", facts: seedMachine() };
  const directories = { ha: made.path, state: made.path, run: made.path };
  return startingConfiguration(machine, options, directories, async () => undefined);
}

it.each([
  [", third: {}", ""],
  [QUORUM, ""],
  ["web:", "www:"],
  ["policy: placement", "timings: { deadtime: 9s }"],
  ["groups:", "["],
])("ignores that %j was replaced by %j", async (from, to) => {
  await writeStoredState(machine.files, made.path, { current });
  expect((await started(FILE.replace(from, to))).loaded.systoleYamlText).toBe(FILE);
});

it("takes the start settings from the file, and no more, while the revision is one of 1.2", async () => {
  made.write("systole.yaml.agreed", FILE);
  const { model } = (await started(SLOWER.replace("web:", "www:"))).loaded;
  expect(model).toMatchObject({ groups: [{ key: "web" }], timings: { deadMs: 9000 } });
});

it("starts with a candidate once, and with the current revision if that daemon has not proven itself", async () => {
  const limits = { withinMs: 1, restWithinMs: 1, served: [], failures: {}, needsAll: false, force: false };
  const candidate = { revision: { id: "2", text: SLOWER, files: {} }, ...limits };
  await writeStoredState(machine.files, made.path, { current, candidate });
  expect((await started(FILE)).loaded.systoleYamlText).toBe(SLOWER);
  expect(await started(FILE)).toMatchObject({
    revision: current,
    probation: { failure: expect.any(String) },
  });
});
