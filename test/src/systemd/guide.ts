// Follows a page of the manual on the machines of a site, as its reader would.
import { afterEach } from "vitest";
import { isMap, isSeq, parseDocument, type YAMLMap } from "yaml";
import { documented } from "../lab-kit/page-steps.js";
import type { Machine, Site } from "./site.js";

const SYSTOLE_YAML = "/etc/ha.d/systole.yaml";

export type Three = readonly [alpha: Machine, bravo: Machine, charlie: Machine];

export function bootThree(site: Site): Promise<Three> {
  return Promise.all([site.boot("alpha"), site.boot("bravo"), site.boot("charlie")]);
}

/** Prints what the machines know when a test of the suite has failed. */
export function explainFailures(machines: () => Three): void {
  afterEach(async ({ task }) => {
    if (task.result?.state !== "fail") return;
    for (const machine of machines())
      process.stderr.write((await machine.run("systole status || true; journalctl -n 40 -o cat")).stdout);
  });
}

export class Guide {
  /** The last token, and the last key of a witness, that a command has printed. */
  private token = "";
  private key = "";
  /** The lines with `export`, which hold for the later ones. */
  private exported = "";

  constructor(
    private readonly page: string,
    private readonly machines: readonly Machine[],
  ) {}

  block(name: string): string {
    return documented(`docs/${this.page}`, name);
  }

  /** Types each line of a block on the machines that its comment names, or on those of the line before. Returns what the last command has printed. */
  async type(name: string, machines = this.machines): Promise<string> {
    let [targets, said] = [machines, ""];
    for (const line of this.block(name).split("\n")) {
      const [, where] = /# on ([^:]*)/.exec(line) ?? [];
      if (where !== undefined)
        targets = machines.filter((machine) => where.startsWith("each") || where.includes(machine.name));
      if (targets.length === 0) throw new Error(`${this.page}: no machine for ${line}`);
      if (line.startsWith("export ")) this.exported += `${line}\n`;
      else if (line.startsWith("apt "))
        await Promise.all(targets.map((machine) => machine.must(line, "y\n")));
      else for (const machine of targets) said = await this.typeLine(machine, line);
    }
    return said;
  }

  /** Adds the keys and the items of a block to the systole.yaml of a machine. */
  async edit(name: string, machine: Machine): Promise<void> {
    const file = parseDocument(await machine.must(`cat ${SYSTOLE_YAML}`));
    add(parseDocument(this.block(name)).contents as YAMLMap, file.contents as YAMLMap);
    await machine.must(`cat > ${SYSTOLE_YAML}`, file.toString({ lineWidth: 0 }));
  }

  private async typeLine(machine: Machine, line: string): Promise<string> {
    const said = await machine.must(this.exported + line.replace("TOKEN", this.token), this.key);
    this.key = /The key, which is secret: (\S+)/.exec(said)?.[1] ?? "";
    this.token = /systole join \S+ (\w+)/.exec(said)?.[1] ?? this.token;
    return said;
  }
}

function add(from: YAMLMap, to: YAMLMap): void {
  for (const { key, value } of from.items) {
    const present = to.get(key, true);
    if (isMap(present) && isMap(value)) add(value, present);
    else if (isSeq(present) && isSeq(value)) present.items.push(...value.items);
    else to.set(key, value);
  }
}
