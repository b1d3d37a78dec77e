// `systole init` with other nodes: writes a configuration and a shared key that the operator copies to them, and checks both as `systole check` does.
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import type { ClusterModel } from "@systole/core";
import { commandLine } from "@systole/core/command-lines";
import { SystoleError } from "@systole/core/ports";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { DEFAULT_HA_DIRECTORY } from "../../kit/options.js";
import type { Terminal } from "../../kit/terminal.js";
import type { MachineFacts } from "../../node/config/machine-facts.js";
import { readConfig } from "../../node/config/read-config.js";
import { loadCheck } from "../check/index.js";
import type { Outcome } from "../nodes/index.js";
import type { Answers } from "./answers.js";
import { canStayWarm } from "./warm.js";
import { copiedFile, KEY_FILE } from "./written-files.js";
import { expectNoDataLeft } from "../../node/service-files/left-data.js";

const KEY_BYTES = 32;

interface Copying {
  readonly haDir: string;
  /** Undefined: the real one, so the check also asks the agents whether they can run here. */
  readonly facts: MachineFacts | undefined;
  /** This machine is one of the nodes. */
  readonly isHere: boolean;
  readonly hint: string;
}

/** Throws if a service of this machine has data that would stay behind. The check of the written file reports other errors. */
export async function expectNoDataIn(machine: Machine, answers: Answers, haDir: string): Promise<void> {
  const model = await modelOf(machine, answers, haDir);
  if (model !== undefined) await expectNoDataLeft(machine, model);
}

async function modelOf(machine: Machine, answers: Answers, haDir: string): Promise<ClusterModel | undefined> {
  const systoleYaml = { path: join(haDir, "systole.yaml"), text: copiedFile(answers) };
  return (await readConfig(machine, { haDirectory: haDir, systoleYaml, isElsewhere: true })).model;
}

/** An existing key is kept, because other nodes may use it. */
export async function writeForCopying(
  machine: Machine,
  answers: Answers,
  { haDir, facts, isHere, hint }: Copying,
  terminal: Terminal,
): Promise<Outcome> {
  const { out } = terminal;
  const [keyPath, path] = [join(haDir, KEY_FILE), join(haDir, "systole.yaml")];
  machine.files.blocking.makeDirectory(haDir);
  if (machine.files.blocking.exists(keyPath)) out.write(`kept  ${keyPath}\n`);
  else {
    await machine.files.replace(keyPath, `${randomBytes(KEY_BYTES).toString("hex")}\n`, { mode: 0o600 });
    out.write(`wrote ${keyPath}, readable only by its owner\n`);
  }
  const model = isHere ? await modelOf(machine, answers, haDir) : undefined;
  const isWarm = model !== undefined && (await canStayWarm(machine, model, answers.cluster));
  await machine.files.replace(path, copiedFile(answers, isWarm), { mode: 0o644 });
  out.write(`wrote ${path}\n\n`);
  const { check } = await loadCheck();
  const code = await check(
    machine,
    { haDir, ...(!isHere && { node: answers.nodes[0]?.name ?? "" }) },
    terminal,
    facts,
  );
  if (code !== EXIT_CODES.ok)
    throw new SystoleError("CONFIG_INVALID", `correct ${path}, or run the command again with --force`);
  out.write(hint + nextSteps(machine, haDir, answers));
  return { changed: true, sentences: [] };
}

function nextSteps(machine: Machine, haDir: string, { nodes }: Answers): string {
  const [, ...others] = nodes.map(({ name }) => name);
  // The Debian package and the RPM have installed the unit.
  const usual =
    machine.systemd.isRunning() && machine.installation.runtime.path.startsWith("/usr/lib/systole/")
      ? "systemctl enable --now systole"
      : "systole run";
  const start = haDir === DEFAULT_HA_DIRECTORY ? usual : commandLine`systole run --ha-dir ${haDir}`;
  const files = [join(haDir, "systole.yaml"), join(haDir, KEY_FILE)];
  const copies = others.map(
    (name) =>
      `  ${commandLine`ssh root@${name} mkdir -p ${commandLine`${haDir}`}`}\n  ${commandLine`scp -p ${files} root@${name}:${haDir}/`}\n`,
  );
  return `
Next: install Systole on ${others.join(" and ")} too, copy both files there, and start the daemon on each node:
${copies.join("")}  ${start}
`;
}
