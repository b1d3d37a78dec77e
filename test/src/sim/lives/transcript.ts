// Plays scripts of faults on a simulated cluster, and writes what happens into the script, which can be played again.
import { type Authenticator, errorText } from "@systole/core/ports";
import { secondsText } from "@systole/core/words";
import {
  allChecks,
  befall,
  clusterOf,
  Complaints,
  faultLine,
  leaveInPeace,
  type TimedFault,
  Narrator,
  type Scene,
  type SimNode,
  type SimulatedCluster,
  spanText,
  type Stage,
  unrest,
} from "@systole/sim";
import { parseFault, parseSpan } from "./parse-fault.js";
import { isSceneLine, parseScene, sceneLines } from "./scene-lines.js";

/** Writes the life of a cluster as a script with results. `stage`: see `LifeInit`. */
export function transcriptOf(
  scene: Scene,
  schedule: readonly TimedFault[],
  seed: number,
  authenticator: Authenticator,
  stage: typeof clusterOf = clusterOf,
): string {
  const run = new ScriptRun(scene, stage(scene, seed, authenticator));
  const lines = [`What if ${schedule.length} faults happen to ${scene.nodes.length} nodes?`, ""];
  lines.push(...sceneLines({ scene, seed }));
  for (const block of blocksOf(schedule)) {
    const results = run.perform(block.map((line) => run.command(line)));
    lines.push("", ...block, RULE, ...results);
  }
  return `${lines.join("\n")}\n`;
}

/** The same steps as in `live`: the start, the faults at their times, and recovery. */
function blocksOf(schedule: readonly TimedFault[]): readonly (readonly string[])[] {
  const blocks: string[][] = [["start"]];
  for (const { afterMs, fault } of schedule) {
    blocks.at(-1)?.push(`run ${spanText(afterMs)}`);
    blocks.push([faultLine(fault)]);
  }
  return [...blocks, ["peace", "status"]];
}

/** Separates commands from their results. */
const RULE = "----";

/**
 * Plays a script and returns it with new results. A script has a question in the first line, then lines that describe the cluster (`parseScene`),
 * then blocks of commands. Each block ends with `----` or an empty line, and the results between `----` and the next empty line are replaced. Lines
 * that begin with `#` are comments. Throws an error with the line number if a line is not a valid command.
 */
export function play(script: string, authenticator: Authenticator): string {
  const [question = "", ...lines] = script.split("\n");
  const written = [question];
  const sceneLines: string[] = [];
  let run: ScriptRun | undefined;
  let block: (() => void)[] = [];
  let isOutput = false;
  const begin = (): ScriptRun => {
    const { scene, seed } = parseScene(sceneLines);
    return new ScriptRun(scene, clusterOf(scene, seed, authenticator));
  };
  const end = (): void => {
    if (block.length > 0 && run !== undefined) written.push(RULE, ...run.perform(block));
    block = [];
  };
  for (const [index, line] of lines.entries()) {
    const isEmpty = line.trim() === "";
    if (isOutput && !isEmpty) continue;
    isOutput = false;
    if (line === RULE || isEmpty) {
      end();
      isOutput = line === RULE;
      if (isEmpty) written.push("");
      continue;
    }
    written.push(line);
    if (line.startsWith("#")) continue;
    try {
      if (isSceneLine(line)) sceneLines.push(line);
      else {
        run ??= begin();
        block.push(run.command(line));
      }
    } catch (error) {
      throw new Error(`line ${index + 2}: ${errorText(error)}`, {
        cause: error,
      });
    }
  }
  end();
  return `${written.join("\n").trimEnd()}\n`;
}

/** How long the nodes may take to become stable after `boot`. */
const BOOT_LIMIT_MS = 120_000;
/** Time for every agent to check its resource once after `boot`. */
const SETTLED_MS = 3000;
const NOTHING = "nothing happens";

/** Applies the commands of a script to one cluster, and collects their results. */
class ScriptRun {
  private readonly narrator: Narrator;
  /** Tables and remarks that follow the events of the present block. */
  private remarks: string[] = [];
  private readonly complaints = new Complaints();
  private complaintsShown = 0;

  constructor(
    private readonly scene: Scene,
    private readonly stage: Stage,
  ) {
    this.narrator = new Narrator(stage.cluster);
    stage.cluster.observers.push(this.narrator, ...allChecks(stage.cluster, scene.around, this.complaints));
  }

  /** Returns a function that runs the command of a line. Throws if the line is not a valid command. */
  command(line: string): () => void {
    const { cluster, witness } = this.stage;
    const [verb = "", ...words] = line.split(" ");
    const [name] = words;
    if (verb === "boot") return () => this.boot();
    if (verb === "status") return () => this.remarks.push(...statusLines(cluster));
    if (verb === "peace") return () => this.peace();
    if (verb === "run") {
      const ms = parseSpan(name ?? "");
      return () => cluster.run(ms);
    }
    if (verb === "start" && name === undefined)
      return () => {
        for (const each of cluster.names) cluster.start(each);
      };
    const fault = parseFault(line);
    this.checkNames({ ...fault });
    return () => {
      // As a fault, `start` applies only to nodes that have run before.
      if (fault.kind === "start" && !cluster.nodes.has(fault.node)) return cluster.start(fault.node);
      if (!befall(cluster, fault, witness)) this.remarks.push(`does not apply: ${line}`);
    };
  }

  /** Runs the commands of a block, and returns their results as lines. */
  perform(block: readonly (() => void)[]): readonly string[] {
    const sinceMs = this.stage.cluster.nowMs;
    try {
      for (const run of block) {
        run();
        this.narrator.look();
      }
    } catch (error) {
      const reason = errorText(error);
      this.remarks.push(`!! the simulation ended here: ${reason}`);
    }
    const happenings = this.narrator.take();
    const events = columns(
      happenings.map(({ atMs, who, what }) => [`+${secondsText(atMs - sinceMs)}`, who, what]),
    );
    const lines = [...events, ...this.newComplaints(sinceMs), ...this.remarks];
    this.remarks = [];
    return lines.length === 0 ? [NOTHING] : lines;
  }

  /** New violations that the checks have found. */
  private newComplaints(sinceMs: number): readonly string[] {
    const complaints = this.complaints.list().slice(this.complaintsShown);
    this.complaintsShown += complaints.length;
    return complaints.map(({ check, atMs, what }) => `!! +${secondsText(atMs - sinceMs)}  ${check}: ${what}`);
  }

  /** Throws for unknown names, because a fault with a mistyped name would silently have no effect. */
  private checkNames(named: Readonly<Record<string, unknown>>): void {
    const { nodes, groups } = this.scene;
    const ends = [...nodes, "gateway", "witness"];
    for (const key of ["node", "left", "right", "from", "to", "by"]) {
      const name = named[key];
      if (typeof name === "string" && !ends.includes(name))
        throw new Error(`there is no node ${name}; the nodes are ${nodes.join(", ")}`);
    }
    const resources = groups.flatMap(({ resources }) => resources.map(({ name }) => name));
    const { resource } = named;
    if (typeof resource === "string" && !resources.includes(resource))
      throw new Error(`there is no resource ${resource}; the resources are ${resources.join(", ")}`);
  }

  /** Starts all nodes and runs until the cluster is stable. The events of this time are not shown. */
  private boot(): void {
    const { cluster } = this.stage;
    for (const name of cluster.names) cluster.start(name);
    cluster.until(
      () => unrest(cluster).length === 0,
      BOOT_LIMIT_MS,
      "all nodes are stable and every group is served",
    );
    cluster.run(SETTLED_MS);
    this.narrator.take();
    const places = cluster.plan.groups.map(
      ({ key, resources }) => `${key} on ${cluster.holders(resources[0]?.name).join()}`,
    );
    this.remarks.push(`all nodes are up and stable: ${places.join(", ")}`);
  }

  private peace(): void {
    const { cluster, witness } = this.stage;
    const problems = leaveInPeace(cluster, this.scene, witness, false);
    this.remarks.push(
      problems.length === 0
        ? "the cluster has recovered"
        : `!! the cluster has not recovered: ${problems.join("; ")}`,
    );
  }
}

/** The state of a cluster as two tables: one of the nodes, and one of the groups with their owners. */
function statusLines(cluster: SimulatedCluster): readonly string[] {
  const nodes = cluster.names.map((name) => nodeRow(cluster, name, cluster.nodes.get(name)));
  const groups = cluster.plan.groups.map(({ key, home }) => groupRow(cluster, key, home));
  return [
    ...columns([["node", "daemon", "reaches", "runs", "reports"], ...nodes]),
    ...columns([["group", "home", "owner", "why"], ...groups]),
  ];
}

function nodeRow(cluster: SimulatedCluster, name: string, node: SimNode | undefined): readonly string[] {
  const runs = (node === undefined ? [] : [...node.running].toSorted()).join(" ") || "-";
  if (node?.alive !== true) return [name, node?.powered === true ? "none" : "off", "-", runs, "-"];
  if (node.frozen) return [name, node.paused ? "frozen" : "hangs", "-", runs, "-"];
  const { nodes, stable, why } = cluster.view(name);
  const peers = nodes.filter((other) => other.name !== name);
  const heard = peers.filter(({ state }) => state !== "dead" && state !== "init");
  const own = nodes.find((one) => one.name === name)?.state ?? "init";
  return [
    name,
    own,
    heard.map((peer) => peer.name).join(" ") || "no peer",
    runs,
    `${stable ? "stable" : "unstable"}: ${why}`,
  ];
}

/** The owner of a group as the living nodes report it. If they disagree, the owner that each of them reports. */
function groupRow(cluster: SimulatedCluster, key: string, home: string): readonly string[] {
  const asked = [...cluster.nodes.values()].filter(({ alive, frozen }) => alive && !frozen);
  const views = asked.flatMap(({ name }) => {
    const group = cluster.view(name).groups.find((one) => one.key === key);
    return group === undefined ? [] : [{ name, owner: group.owner ?? "no node", why: group.why }];
  });
  const owners = [...new Set(views.map(({ owner }) => owner))];
  const [first] = views;
  if (first === undefined) return [key, home, "-", "no daemon can be asked"];
  if (owners.length > 1) {
    const each = views.map(({ name, owner }) => `${owner} (reported by ${name})`);
    return [key, home, each.join(", "), "the nodes report different owners"];
  }
  const { why } = views.find(({ name }) => name === first.owner) ?? first;
  return [key, home, first.owner, why];
}

const GAP = "  ";

/** Aligns rows of texts in columns. The last column is not padded. */
function columns(rows: readonly (readonly string[])[]): readonly string[] {
  const count = Math.max(0, ...rows.map((row) => row.length));
  const widths = Array.from({ length: count }, (_, at) =>
    Math.max(...rows.map((row) => (row[at] ?? "").length)),
  );
  return rows.map((row) =>
    row
      .map((text, at) => (at === row.length - 1 ? text : text.padEnd(widths[at] ?? 0)))
      .join(GAP)
      .trimEnd(),
  );
}
