// `systole check`: reads the configuration, shows every problem at once, what each resource resolves to, and what switchovers do to connections.
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { paint, type Output, type Terminal, wideTable, jsonText, type Row } from "../../kit/terminal.js";
import { plannedMoves, type PlannedMove } from "../../node/config/handover.js";
import type { MachineFacts } from "../../node/config/machine-facts.js";
import { untypableNames } from "../../node/config/names.js";
import { hasErrors, Problems, WHOLE_FILE, type Problem } from "../../node/config/problem.js";
import { formatProblem, summary } from "../../node/config/problem-text.js";
import { readConfig, type LoadedConfig } from "../../node/config/read-config.js";
import { resourceRisks } from "../../node/config/resource-risks.js";
import { agentsOf } from "../../node/plugins/standalone-providers.js";
import {
  misencodedSecrets,
  missingSecrets,
  refusals,
  resourceRemarks,
  unfitResources,
} from "../../node/plugins/plugin-problems.js";

export interface CheckOptions {
  readonly haDir: string;
  readonly node?: string;
  readonly json?: boolean;
  /** Accepts the authentication method crc. */
  readonly insecure?: boolean;
}

function resourceTable({ resources }: LoadedConfig, output: Output): string {
  const rows = resources.map(({ text, resolvesTo }): Row => ({
    cells: [text, resolvesTo ?? "nothing"],
    ...(resolvesTo === null && { style: { style: "red", cell: 1 } }),
  }));
  return rows.length === 0 ? "" : `${wideTable(["RESOURCE", "RESOLVES TO"], rows, output)}\n`;
}

function riskWarnings({ model, resourcePlaces, resourcesPath }: LoadedConfig): readonly Problem[] {
  const problems = new Problems(resourcesPath);
  for (const { about, name, text, matters, advice } of model === undefined ? [] : resourceRisks(model))
    problems.warning(
      resourcePlaces.get(about[0] ?? "") ?? WHOLE_FILE,
      name === "resource-unfenced" ? "resource.unfenced" : "resource.unguarded",
      `${text} ${matters} ${advice}`,
    );
  return problems.found;
}

function machineProblems({ system }: Machine, haDir: string): readonly Problem[] {
  const problems = new Problems(haDir);
  const reason = system.whyUnsupported();
  if (reason !== undefined) problems.error(WHOLE_FILE, "machine.unsupported", reason);
  return problems.found;
}

async function movesOf(
  machine: Machine,
  { model }: LoadedConfig,
  hindered?: readonly string[],
): Promise<readonly PlannedMove[]> {
  if (model === undefined) return [];
  const names = new Set(model.groups.flatMap(({ resources }) => resources.map(({ agent }) => agent)));
  const agents = await agentsOf(machine, model, [...names]);
  return plannedMoves(model, (agent) => agents.get(agent)?.supports.handover === true, hindered);
}

function moveTable(moves: readonly PlannedMove[], output: Output): string {
  const rows = moves.map(({ group, note }) => ({ cells: [group, note] }));
  return rows.length === 0 ? "" : `${wideTable(["GROUP", "SWITCHOVER"], rows, output)}\n`;
}

/** Resolves to the exit code: 0 without errors, even with warnings; 6 with errors. */
export async function check(
  machine: Machine,
  options: CheckOptions,
  terminal: Terminal,
  facts?: MachineFacts,
): Promise<number> {
  const { haDir, node, insecure } = options;
  const loaded = await readConfig(machine, { haDirectory: haDir, node, insecure, facts });
  const { resources, sources } = loaded;
  const isHere = facts === undefined && options.node === undefined;
  const remarks = isHere ? await resourceRemarks(machine, loaded) : undefined;
  const problems = [
    ...loaded.problems,
    ...(await refusals(machine, loaded, options.haDir)),
    ...untypableNames(loaded),
    ...riskWarnings(loaded),
    ...(isHere
      ? [
          ...machineProblems(machine, haDir),
          ...(await misencodedSecrets(machine, loaded)),
          ...(await missingSecrets(machine, loaded, options.haDir)),
          ...(await unfitResources(machine, loaded)),
        ]
      : []),
    ...(remarks?.warnings ?? []),
  ];
  const ok = !hasErrors(problems);
  const moves = ok ? await movesOf(machine, loaded, remarks?.resources) : [];
  const { out } = terminal;
  if (options.json === true) {
    const listed = problems.map(({ severity, code, file, line, column, message }) => {
      return { severity, code, file, line, column, message };
    });
    out.write(jsonText({ ok, problems: listed, resources, moves }));
  } else {
    for (const problem of problems) out.write(formatProblem(problem, sources, out));
    if (problems.length > 0) out.write("\n");
    out.write(resourceTable(loaded, out) + moveTable(moves, out));
    if (ok && node !== undefined)
      out.write("With --node, agents and secret files are not checked; run `systole check` on that node.\n");
    const verdict = ok ? paint(out, "green", "good") : paint(out, "red", "not good");
    out.write(`The configuration in ${haDir} is ${verdict}: ${summary(problems)}.\n`);
  }
  return ok ? EXIT_CODES.ok : EXIT_CODES.notConfigured;
}
