// Tests the example and the commands in docs/reference/systole-yaml.md.
import { KeyDirectory } from "@systole/sdk/internal/key-directory";
import { SecretKey } from "@systole/sdk/internal/node-keys";
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { runCommandLine } from "../../../testkit/command-line.js";
import { machine } from "../../../testkit/real-machine.js";
import { recordingTerminal } from "../../../testkit/recording-terminal.js";
import { makeWholeDirectory, seedMachine } from "../../../testkit/seed-files.js";
import { temporaryDirectory } from "../../../testkit/temporary-directory.js";
import { loadConfig } from "../../../testkit/load-config.js";

const PAGE = readFileSync(new URL("../../../../../docs/reference/systole-yaml.md", import.meta.url), "utf8");

/** The YAML block after the marker `<!-- NAME -->` in the page. */
function block(name: string): string {
  return new RegExp(`<!-- ${name} -->\n\`\`\`yaml\n([\\s\\S]*?)\`\`\``).exec(PAGE)?.[1] ?? "";
}

it("shows a complete configuration that has no problems", async () => {
  const made = makeWholeDirectory(block("alone"));
  const [keys, own] = [new KeyDirectory(`${made.path}/keys`), SecretKey.generate()];
  await keys.writeSecret("alpha", [own]);
  for (const node of ["bravo", "charlie", "alpha"])
    await keys.writePublic(node, [(node === "alpha" ? own : SecretKey.generate()).public]);
  const facts = seedMachine({
    hostname: () => "alpha",
    interfaceExists: () => true,
    isExecutableFile: () => true,
    namesIn: () => ["site.service"],
  });
  const { model, problems } = loadConfig(machine, { haDirectory: made.path, facts });
  expect(problems).toEqual([]);
  expect(model?.providers.quorums).toEqual(["majority"]);
  expect(model?.groups[0]?.resources.map(({ agent }) => agent)).toEqual(["ipaddr", "systemd", "nginx"]);
  expect(model?.timings).toMatchObject({ keepaliveMs: 500, deadMs: 6000, warnMs: 3000 });
});

it("shows commands that work", async () => {
  const root = temporaryDirectory();
  const commands = [...PAGE.matchAll(/^systole (init|convert) (.*)$/gm)].map(([, name = "", rest = ""]) => {
    const words = rest.replaceAll("/etc/ha.d", `${root}/ha.d`).replaceAll("eth0", "lo").split(" ");
    return [name, ...words, ...(name === "init" ? ["--ha-dir", `${root}/ha.d.new`] : [])];
  });
  expect(commands.map(([name]) => name)).toEqual(["init", "convert", "convert"]);
  const [first = [], , back = []] = commands;
  for (const command of [
    first,
    back,
    commands[1]?.map((word) => word.replace(/ha\.d$/, "ha.d.old").replace(/ha\.d\.new$/, "ha.d.again")) ?? [],
  ]) {
    // prettier-ignore
    const terminal = recordingTerminal();
    expect(
      await runCommandLine(machine, command, terminal),
      `${command.join(" ")}: ${terminal.written.err}`,
    ).toBe(0);
  }
});
