// Reads Debian's agents for their calls of Pacemaker's programs: each agent is refused, or all its calls are supported, and the manual says which.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { NodeProcesses } from "@systole/core/node";
import { describe, expect, it } from "vitest";
import { composeAgents } from "./composed-agents.js";

const AGENTS = "/usr/lib/ocf/resource.d";
const PROGRAM = String.raw`(?:crm_(?:attribute|diff|error|failcount|master|mon|node|report|resource|rule|shadow|simulate|standby|ticket|verify)|attrd_updater|cibadmin|cibsecret|crmadmin|pacemakerd|stonith_admin)`;
/** Functions of the agents' library that pass their arguments to a program. */
const WRAPPERS = { crm_mon_no_validation: "crm_mon", ocf_promotion_score: "crm_attribute" };
/** They write attributes only with certain parameters, or only when they are promotable. */
const ATTRIBUTES_OPTIONAL = ["SAPInstance", "Xen", "db2", "mysql", "pgsql"].map(
  (type) => `heartbeat:${type}`,
);
/** The agent is read without the directory. The lab of attributes runs it. */
const KNOWN_FIXED_PATHS = ["heartbeat:storage-mon"];

interface Source {
  /** For example `heartbeat:pgsql`. */
  readonly name: string;
  /** Without comments and descriptions. */
  readonly code: string;
}

function sources(): readonly Source[] {
  const providers = ["heartbeat", "linbit", "pacemaker"].filter((one) => existsSync(join(AGENTS, one)));
  return providers.flatMap((provider) =>
    readdirSync(join(AGENTS, provider))
      .filter((type) => !type.startsWith(".") && !type.endsWith(".sh"))
      .map((type) => ({
        name: `${provider}:${type}`,
        code: readFileSync(join(AGENTS, provider, type), "latin1")
          .replaceAll(/<(long|short)desc[^]*?<\/\1desc>/g, "")
          .replaceAll(/^[ \t]*(#|: [A-Z]).*$/gm, "")
          .replaceAll("\\\n", " "),
      })),
  );
}

/** Each program alone, and with each option that follows it or a variable that holds it. */
function callsOf({ code }: Source): readonly string[] {
  const programs = [...code.matchAll(new RegExp(String.raw`\b${PROGRAM}\b`, "g"))].map(([one]) => [one, one]);
  const variables = [
    ...code.matchAll(new RegExp(String.raw`(\w+) *= *"?[\w$\{\}/]*\b(${PROGRAM})\b`, "g")),
  ].map(([, variable, program]) => [String.raw`\$\{?${variable}`, program]);
  return [...programs, ...variables, ...Object.entries(WRAPPERS)].flatMap(([word, program = ""]) =>
    [...code.matchAll(new RegExp(String.raw`${word}\b((?:[^|;)\n\`]|\))*)`, "g"))].flatMap(
      ([, rest = ""]) => {
        const options = rest.replaceAll(/\$\([^)]*\)/g, "").matchAll(/ (--?[A-Za-z][\w-]*)/g);
        return [program, ...[...options].map(([, option]) => `${program} ${option}`)];
      },
    ),
  );
}

describe.runIf(existsSync(AGENTS) || process.env["CI"] === "true")("Debian's agents", () => {
  const live = new AbortController().signal;
  const callers = existsSync(AGENTS) ? sources().filter((source) => callsOf(source).length > 0) : [];
  const rows = readFileSync(new URL("../../../docs/reference/ocf-agents.md", import.meta.url), "utf8")
    .split("\n")
    .filter((line) => line.startsWith("| `"));
  const rowOf = (name: string): string =>
    rows.find((row) => row.split("|")[1]?.includes(`\`${name}\``)) ?? "";
  const accepted = callers.filter(({ name }) => !rowOf(name).includes("| refused"));

  it("that call Pacemaker's programs are in the manual", () => {
    expect(callers.length).toBeGreaterThan(30);
    expect(callers.map(({ name }) => name).filter((name) => rowOf(name) === "")).toEqual([]);
  });

  it("are refused if the manual says so, and under haresources if they need attributes", async () => {
    const { catalogue, agent } = await composeAgents({ policy: "haresources" });
    for (const source of callers) {
      const { name } = source;
      const args = name.split(":");
      const lookup = await catalogue.describe(args, live);
      const refusal = lookup.ok ? (lookup.description.refusal ?? "") : lookup.reason;
      expect([name, refusal.includes("cannot be used")]).toEqual([name, !accepted.includes(source)]);
      const usesAttributes = callsOf(source).some((call) => /^(attrd_updater|crm_attribute)/.test(call));
      if (refusal !== "" || !usesAttributes || ATTRIBUTES_OPTIONAL.includes(name)) continue;
      expect(await agent.validate({ name, args, parameters: {} }, live)).toContainEqual(
        expect.stringContaining(`${name} needs attributes`),
      );
    }
  });

  it("that are not refused find the programs", () => {
    const fixed = new RegExp(String.raw`/s?bin/${PROGRAM}|^PATH=[^$]*$`, "m");
    expect(accepted.filter(({ code }) => fixed.test(code)).map(({ name }) => name)).toEqual(
      KNOWN_FIXED_PATHS,
    );
  });

  it("that are not refused use only programs and options that exist", async () => {
    const { programs } = await composeAgents();
    const calls = new Set(accepted.flatMap(callsOf));
    expect(calls.size).toBeGreaterThan(40);
    const script = [...calls].map((call) => `./${call} </dev/null`).join("\n");
    const { stderr } = await programs.offer((cwd) =>
      new NodeProcesses().run({ command: "/bin/sh", args: ["-c", script], cwd, timeoutMs: 30_000 }, live),
    );
    const unknown = new RegExp(`not found|does not support (the option|${PROGRAM}$)`);
    expect(stderr.split("\n").filter((line) => unknown.test(line))).toEqual([]);
  });
});
