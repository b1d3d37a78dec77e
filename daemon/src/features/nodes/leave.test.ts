// `systole leave` on machines without a daemon. test/src/daemons/leave.long.sim.test.ts has running clusters.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { runCommandLine } from "../../testkit/command-line.js";
import { machine } from "../../testkit/real-machine.js";
import { recordingTerminal } from "../../testkit/recording-terminal.js";

type Files = Readonly<Record<string, string>>;

const NODE: Files = {
  "ha/systole.yaml": "fence: { pdu: { password: { file: secrets/pdu } } }\n",
  "ha/systole.yaml.agreed": "",
  "ha/secrets/pdu": "of the cluster",
  "ha/keys/node.key": "of the cluster",
  "state/record": "of the cluster",
};
const OWN: Files = { "ha/resource.d/shop": "a script", "state/generation": "7" };
const DELETED: Files = { ...NODE, "state/newcomer": "" };

let root: string;
beforeEach(() => void (root = mkdtempSync(join(tmpdir(), "systole-leave-"))));
afterEach(() => rmSync(root, { recursive: true }));

function write(files: Files): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
}

function files(): Files {
  const paths = readdirSync(root, { recursive: true, encoding: "utf8" });
  const plain = paths.filter((path) => statSync(join(root, path)).isFile());
  return Object.fromEntries(plain.map((path) => [path, readFileSync(join(root, path), "utf8")]));
}

function setAside(time: string, former: Files): Files {
  return Object.fromEntries(
    Object.entries(former).map(([path, text]) => [path.replace("/", `/former-${time}/`), text]),
  );
}

async function leave(...words: string[]): Promise<object> {
  const terminal = recordingTerminal();
  const places = ["ha", "state", "run"].flatMap((name) => [`--${name}-dir`, join(root, name)]);
  const code = await runCommandLine(machine, ["leave", "--json", ...places, ...words], terminal);
  return { code, ...JSON.parse(terminal.written.out), said: terminal.written.err };
}

it("needs --force on a node that cannot tell its cluster, and changes nothing the second time", async () => {
  write({ ...NODE, ...OWN });
  expect(await leave()).toMatchObject({ code: 1, changed: false });
  expect(files()).toEqual({ ...NODE, ...OWN });
  expect(await leave("--force")).toMatchObject({ code: 0, changed: true });
  // It may have been the last living node.
  const saved = `state/${readdirSync(join(root, "state")).find((name) => name.startsWith("saved-"))}/ha.d`;
  expect(files()).toEqual({
    ...OWN,
    [`${saved}/systole.yaml`]: NODE["ha/systole.yaml"],
    [`${saved}/secrets/pdu`]: NODE["ha/secrets/pdu"],
  });
  expect(await leave()).toMatchObject({ code: 0, changed: false });
});

it("brings back what the latest join has set aside, but no cluster that had deleted the machine", async () => {
  const found = { "ha/systole.yaml": "cluster: old\n", "ha/secrets/pdu": "found", "state/record": "found" };
  const older = setAside("20250101T000000", { "ha/systole.yaml": "cluster: older\n" });
  write({
    ...DELETED,
    ...setAside("20260301T000000", DELETED),
    ...setAside("20260101T000000", found),
    ...older,
  });
  expect(await leave()).toMatchObject({ code: 0, changed: true });
  expect(files()).toEqual({ ...found, ...older });
});

it("only names the units if the configuration does not show that they use no disk of the cluster", async () => {
  write({ ...DELETED, "state/taken-units": "srv.mount\n" });
  expect(await leave()).toMatchObject({ code: 0, said: expect.stringContaining("srv.mount stays disabled") });
  expect(files()).toEqual({});
});

it("leaves heartbeat's files alone", async () => {
  write({ ...DELETED, "ha/ha.cf": "" });
  expect(await leave("--force")).toMatchObject({ code: 1, changed: false });
  expect(files()).toEqual({ ...DELETED, "ha/ha.cf": "" });
});
