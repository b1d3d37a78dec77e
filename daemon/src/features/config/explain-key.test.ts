// Tests `systole config explain`.
import * as v from "valibot";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { runCommandLine } from "../../testkit/command-line.js";
import { everyKey } from "../../node/config/systole-yaml/schema-keys.js";
import { systoleYamlSchema } from "../../node/config/systole-yaml/schema.js";
import { PRESETS } from "../../node/config/timings.js";
import { machine } from "../../testkit/real-machine.js";
import { recordingTerminal } from "../../testkit/recording-terminal.js";
import { findKey } from "./explain-key.js";

async function explain(...args: readonly string[]) {
  const terminal = recordingTerminal();
  const code = await runCommandLine(machine, ["config", "explain", ...args], terminal);
  return { code, out: terminal.written.out, err: terminal.written.err };
}

describe("systole config explain", () => {
  it.each(everyKey(machine.installation))("explains %s within 80 columns", async (key) => {
    const { code, out } = await explain(key);
    expect(code).toBe(0);
    expect(out).toMatch(/^ {2}type {5}\S/m);
    expect(out.split("\n").filter((line) => line.length > 80 && !line.includes("example"))).toEqual([]);
  });

  it.each(everyKey(machine.installation).filter((key) => !key.includes(".")))(
    "has a valid example of %s",
    (key) => {
      const found = findKey(machine.installation, key);
      const example = found.ok ? found.key.example : undefined;
      const value: unknown = example === undefined ? {} : parse(example);
      expect(v.safeParse(systoleYamlSchema(machine.installation), value).issues).toBeUndefined();
      expect(example !== undefined || (found.ok && found.key.below.length > 0)).toBe(true);
    },
  );

  it("accepts keys with names that users choose, and keys of list entries", async () => {
    expect((await explain("groups.web.prefer")).out).toContain("groups.GROUP.prefer\n");
    expect((await explain("media.unicast.port")).out).toContain("default  694");
    expect((await explain("")).out).toContain("authentication");
  });

  it("suggests the most similar key for an unknown one", async () => {
    const { code, err } = await explain("timings.deadtme");
    expect(code).toBe(1);
    expect(err).toBe('systole: there is no key "deadtme" in timings; did you mean "timings.deadtime"?\n');
  });

  it("shows the times of every preset", async () => {
    const { out } = await explain("preset");
    for (const name of Object.keys(PRESETS)) expect(out).toMatch(new RegExp(`^ {2}${name} .* \\d+m?s`, "m"));
  });

  it("prints JSON with --json", async () => {
    expect(JSON.parse((await explain("preset", "--json")).out)).toMatchObject({
      path: "preset",
      default: "lan",
      example: "preset: lan",
    });
  });
});
