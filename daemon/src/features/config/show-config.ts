// `systole config show`: the values in effect on this node, and where each comes from.
import { EXIT_CODES } from "../../kit/exit-codes.js";
import { type Terminal, wideTable, jsonText, type Row } from "../../kit/terminal.js";
import type { Machine } from "../../node/config/local-machine.js";
import { refuseConfiguration } from "../../node/config/problem-text.js";
import { readConfig } from "../../node/config/read-config.js";

export interface ShowOptions {
  readonly haDir: string;
  readonly node?: string;
  readonly json?: boolean;
}

/** Resolves to the exit code: 6 when the configuration has errors. */
export async function showConfig(
  options: ShowOptions,
  { out, err }: Terminal,
  machine?: Machine,
): Promise<number> {
  const loaded = await readConfig({ haDirectory: options.haDir, node: options.node, machine });
  const { effective } = loaded;
  if (effective === undefined) return refuseConfiguration(loaded, err);
  if (options.json === true) {
    out.write(jsonText({ values: effective }));
    return EXIT_CODES.ok;
  }
  const rows = effective.map(({ key, value, from }): Row => ({
    cells: [key, value, from],
    style: { style: "dim", cell: 2 },
  }));
  out.write(wideTable(["KEY", "VALUE", "FROM"], rows, out));
  return EXIT_CODES.ok;
}
