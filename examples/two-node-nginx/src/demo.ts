// The program behind `npm run demo`: causes six faults and changes in a real cluster of two nodes with nginx, and shows which node answers a client
// meanwhile, and how many open connections are cut.
import { spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import {
  type ActResult,
  ACTS,
  CLUSTER_ADDRESS,
  type Implementation,
  type Lab,
  openPair,
  writeEnterProgram,
  LabError,
  type LabWeb,
  LastingConnections,
  monotonicMs,
  NODE_NAMES,
  type NodeName,
  pause,
  runAct,
  startWeb,
  type ViewFile,
} from "@systole/test/lab";
import {
  type Cell,
  CELL_MS,
  cellsOf,
  Paint,
  type PicturedAct,
  Screen,
  summary,
  svgOf,
} from "./answer-strip.js";

interface DemoOptions {
  /** Leave the cluster running afterwards. */
  readonly keep: boolean;
  /** Show the page of `systole web`. */
  readonly web: boolean;
  /** The cluster software. heartbeat and keepalived are there for comparison. */
  readonly implementation: Implementation;
  /** File for the strip as an SVG image. */
  readonly svg: string | undefined;
  readonly help: boolean;
}

const USAGE = `npm run demo [-- OPTIONS]
  --keep                          leave the cluster running afterwards, so that you can try commands
  --web                           as --keep, and open the page of the cluster in a browser
  --with systole|heartbeat|keepalived   cluster software to run (default systole)
  --svg FILE                      also write the strip as an SVG image
`;

/** Throws TypeError for an unknown option. */
function parseOptions(args: readonly string[]): DemoOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      keep: { type: "boolean", default: false },
      web: { type: "boolean", default: false },
      with: { type: "string", default: "systole" },
      svg: { type: "string" },
      help: { type: "boolean", default: false },
    },
  });
  const implementation = values.with;
  if (implementation !== "systole" && implementation !== "heartbeat" && implementation !== "keepalived") {
    throw new TypeError(`--with ${implementation}: choose systole, heartbeat or keepalived`);
  }
  if (values.web && implementation !== "systole")
    throw new TypeError(`--web: ${implementation} has no page; remove --with`);
  return {
    keep: values.keep || values.web,
    web: values.web,
    implementation,
    svg: values.svg,
    help: values.help,
  };
}

/** The files of this example for each node, with their paths on a real machine. */
function exampleFiles(): Record<NodeName, ViewFile[]> {
  const [master, cluster1] = NODE_NAMES.map(filesOf);
  return { master: master ?? [], cluster1: cluster1 ?? [] };
}

function filesOf(node: NodeName): ViewFile[] {
  return [
    { path: "/etc/ha.d/ha.cf", text: read(`ha.cf.${node}`) },
    { path: "/etc/ha.d/authkeys", text: read("authkeys"), mode: 0o600 },
    { path: "/etc/ha.d/haresources", text: read("haresources") },
    { path: "/etc/nginx/nginx.conf", text: read("nginx.conf") },
    { path: "/var/www/html/index.html", text: read(`index.html.${node}`) },
  ];
}

function read(name: string): string {
  return readFileSync(new URL(`../${name}`, import.meta.url), "utf8");
}

/** `--keep`: leaves the cluster running, continues the strip, and prints commands to try. Returns when `signal` aborts. */
async function keepCluster(lab: Lab, screen: Screen, paint: Paint, signal: AbortSignal): Promise<void> {
  const enter = writeEnterProgram(lab);
  screen.line();
  screen.line("The cluster is running. In another terminal, as the same user, try:");
  for (const [command, meaning] of hints(enter)) {
    screen.line(`  ${paint.word(`# ${meaning}`, "faint")}`);
    screen.line(`  ${command}`);
  }
  screen.line(
    `Press Ctrl-C here, or run kill ${String(process.pid)}, to stop the cluster and remove everything.`,
  );
  screen.line();
  while (!signal.aborted) {
    const toMs = monotonicMs();
    const fromMs = toMs - screen.stripWidth * CELL_MS;
    screen.redraw(
      `address: ${lab.holders.now().join(" and ") || "nobody"}`,
      cellsOf(lab.answers.since(fromMs), fromMs, toMs),
    );
    await pause(CELL_MS * 2, signal).catch(() => undefined);
  }
  screen.line();
}

function hints(enter: string): [command: string, meaning: string][] {
  return [
    [`${enter} master`, "a shell on master"],
    [`${enter} master systole status`, "the nodes and groups, and why each group is where it is"],
    [`${enter} master systole standby`, "move all groups to the other node"],
    [`${enter} master systole takeover`, "move them back"],
    [`${enter} client curl http://${CLUSTER_ADDRESS}/`, "send a request as the client does"],
    [`${enter} master iptables -I INPUT -p icmp -j DROP`, "the last act of the demo: block ICMP"],
    [`${enter} master ip link set eth0 down`, "disconnect master from the network"],
  ];
}

const TIMEOUT_MS = { systole: 20_000, keepalived: 20_000, heartbeat: 60_000 } as const;
/** Pause after each act. heartbeat needs some seconds after it answers again until its protocol is stable. */
const SETTLE_MS = { systole: 1000, keepalived: 1000, heartbeat: 4000 } as const;
const FRAME_MS = 50;

const coloured = process.stdout.isTTY && (process.env.NO_COLOR ?? "") === "";
const paint = new Paint(coloured);
const screen = new Screen(process.stdout, paint);

async function main(): Promise<number> {
  const options = parseOptions(process.argv.slice(2));
  if (options.help) {
    process.stdout.write(USAGE);
    return 0;
  }
  const isSystole = options.implementation === "systole";
  const lab = await openPair({
    implementation: options.implementation,
    ...(isSystole ? { files: exampleFiles() } : {}),
  });
  const interrupted = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"] as const) process.once(name, () => interrupted.abort());
  let web: LabWeb | undefined;
  try {
    if (options.web) web = await openPage(lab);
    const ok = await showActs(lab, options, interrupted.signal);
    if (web !== undefined) screen.line(`The page stays at ${web.url}`);
    if (options.keep) await keepCluster(lab, screen, paint, interrupted.signal);
    return ok ? 0 : 1;
  } catch (error) {
    if (!interrupted.signal.aborted) throw error;
    return 130;
  } finally {
    if (interrupted.signal.aborted) screen.line();
    await web?.close();
    await lab.close();
  }
}

/** The page is that of cluster1, because most faults of the demo happen to master. */
async function openPage(lab: Lab): Promise<LabWeb> {
  const web = await startWeb(lab.node("cluster1"));
  screen.line(`Watch the cluster in a browser: ${web.url}`);
  screen.line();
  const hasDesktop = (process.env.DISPLAY ?? process.env.WAYLAND_DISPLAY) !== undefined;
  // If no browser opens, the address above is enough.
  if (hasDesktop && process.stdout.isTTY)
    spawn("xdg-open", [web.url], { stdio: "ignore", detached: true })
      .on("error", () => undefined)
      .unref();
  return web;
}

/** Returns whether the expected node answered at the end of every act. */
async function showActs(lab: Lab, options: DemoOptions, signal: AbortSignal): Promise<boolean> {
  screen.line(
    `Two nodes, one address, nginx: ${options.implementation}. A client requests http://10.10.180.220/`,
  );
  screen.line(
    `every ${String(lab.answers.intervalMs)} ms on a new connection; one cell is ${String(CELL_MS)} ms.`,
  );
  screen.line(paint.legend());
  screen.line();
  const shown: PicturedAct[] = [];
  const lasting = await LastingConnections.open(lab);
  const cuts: number[] = [];
  for (const act of ACTS) {
    if (shown.some(({ result }) => !result.ok)) break;
    if (act.id !== "cold-start") await lasting.downloadAgain();
    const pictured = await showAct(lab, act, options, signal);
    shown.push(pictured);
    if (act.id !== "cold-start") await lasting.outlast(lab.holders.unchangedSinceMs());
    cuts.push(lasting.cutBetween(pictured.result.startMs, monotonicMs()).length);
  }
  await lab.inject({ kind: "mend" });
  const results = shown.map(({ result }) => result);
  screen.line();
  for (const line of summary(ACTS, results, cuts, paint)) screen.line(line);
  screen.line();
  screen.line("cut: open connections that broke, of two: a download, and one with a request every 10 ms");
  for (const result of results.filter(({ ok }) => !ok)) showFailure(lab, result);
  if (options.svg !== undefined) writeFileSync(options.svg, svgOf(shown));
  const ok = results.length === ACTS.length && results.every((result) => result.ok);
  return ok;
}

async function showAct(
  lab: Lab,
  act: (typeof ACTS)[number],
  options: DemoOptions,
  signal: AbortSignal,
): Promise<PicturedAct> {
  const fromMs = nowMs();
  const draw = (): Cell[] => cellsOf(lab.answers.since(fromMs), fromMs, nowMs());
  const timer = setInterval(() => screen.redraw(act.title, draw()), FRAME_MS);
  try {
    const result = await runAct(lab, act, {
      timeoutMs: TIMEOUT_MS[options.implementation],
      settleMs: SETTLE_MS[options.implementation],
      signal,
    });
    const cells = draw();
    const verdict = result.ok ? paint.word("ok", "ok") : paint.word("FAILED", "failed");
    screen.finish(act.title, cells, `${String(result.longestGapMs)} ms ${verdict}`);
    return { result, cells };
  } finally {
    clearInterval(timer);
  }
}

function showFailure(lab: Lab, result: ActResult): void {
  screen.line();
  screen.line(`${result.title}: ${(result.reason ?? "").split("\n", 1).join("")}`);
  for (const name of NODE_NAMES) {
    screen.line(`--- last lines of ${name}'s log ---`);
    screen.line(lab.node(name).logTail());
  }
}

/** On the same clock as the client's requests. */
function nowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

try {
  process.exitCode = await main();
} catch (error) {
  if (!(error instanceof LabError) && !(error instanceof TypeError)) throw error;
  process.stderr.write(`demo: ${error.message}\n`);
  process.exitCode = 1;
}
