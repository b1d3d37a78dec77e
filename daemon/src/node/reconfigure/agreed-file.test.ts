// Tests how the shared configuration is merged into the systole.yaml of a node, and how that file is replaced.
import "../../features.js";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { parse } from "yaml";
import { machine } from "../../testkit/real-machine.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import { agreedFile, isAgreedAlike } from "./edit-systole-yaml.js";
import { replaceConfiguration } from "./replace-configuration.js";

const OWN = `preset: vm # slow machines
nodes: { alpha: { address: 192.0.2.1, site: north }, bravo: }
groups: { web: { resources: [nginx] } }
constraints: [{ apart: [web, mail] }]
`;
const AGREED = `preset: lan
nodes: { alpha: { address: 198.51.100.1 }, bravo: { site: south } }
groups: { web: { resources: [nginx, cache] } }
resources: { cache: { agent: "systemd:cache" } }
`;

const init = { own: OWN, agreed: AGREED };

it("replaces groups and their resources, and keeps other settings with their comments", () => {
  const merged = agreedFile(machine.installation, init);
  expect(parse(merged)).toEqual({
    preset: "vm",
    nodes: { alpha: { address: "198.51.100.1" }, bravo: { site: "south" } },
    groups: { web: { resources: ["nginx", "cache"] } },
    resources: { cache: { agent: "systemd:cache" } },
  });
  expect(merged).toContain("preset: vm # slow machines");
});

it("keeps the keys of this node", () => {
  const [former, fresh] = ["keys: [{ id: 1 }], sign: 1", "keys: [{ id: 1 }, { id: 2 }], sign: 2"];
  const own = `${AGREED}authentication: { ${fresh} } # rotated\n`;
  const agreed = `${AGREED.replace("cache]", "cache, mail]")}authentication: { ${former} }\n`;
  const merged = agreedFile(machine.installation, { ...init, own, agreed });
  expect(merged).toContain("mail");
  expect(parse(merged)).toMatchObject({ authentication: { sign: 2 } });
});

it("uses the shared text unchanged if only groups and nodes differ", () => {
  const own = AGREED.replace(", cache]", "]");
  expect(agreedFile(machine.installation, { ...init, own })).toBe(AGREED);
});

it("adds and deletes shared nodes, and keeps only those of the file that it is told to", () => {
  const [three, four] = [AGREED, AGREED.replace("bravo:", "delta: , bravo:")];
  const nodesOf = (changes: Partial<Parameters<typeof agreedFile>[1]>): readonly string[] =>
    Object.keys(
      (parse(agreedFile(machine.installation, { ...init, ...changes })) as { nodes: object }).nodes,
    );
  expect(nodesOf({ own: three, agreed: four })).toContain("delta");
  expect(nodesOf({ own: four, agreed: three })).not.toContain("delta");
  expect(nodesOf({ own: four, agreed: three, kept: ["delta"] })).toContain("delta");
});

it("treats files as equal if they differ only in comments, formatting or keys", () => {
  expect(isAgreedAlike(machine.installation, AGREED, `# ours\n${AGREED}authentication: {}\n`)).toBe(true);
  expect(isAgreedAlike(machine.installation, AGREED, OWN)).toBe(false);
  expect(isAgreedAlike(machine.installation, AGREED, `${AGREED}groups: [`)).toBe(false);
});

it("replaces a file atomically, and keeps the former text; if the file is new already, the text that the daemon used", async () => {
  const directory = temporaryDirectory();
  const path = join(directory, "systole.yaml");
  const former = (): string => readFileSync(`${path}.former`, "utf8");
  writeFileSync(path, "one\n", { mode: 0o600 });
  expect(await replaceConfiguration(machine.files, path, "two\n", "one\n")).toBe(`${path}.former`);
  expect([readFileSync(path, "utf8"), former(), statSync(path).mode & 0o777]).toEqual([
    "two\n",
    "one\n",
    0o600,
  ]);
  writeFileSync(path, "three\n");
  await replaceConfiguration(machine.files, path, "three\n", "two\n");
  expect([readFileSync(path, "utf8"), former()]).toEqual(["three\n", "two\n"]);
  expect(await replaceConfiguration(machine.files, path, "three\n", "three\n")).toBeUndefined();
  expect(readdirSync(directory)).toHaveLength(2);
});
