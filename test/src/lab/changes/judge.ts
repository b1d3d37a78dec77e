// Carries out one act of the table in front of users, and returns what went wrong.
//
// | cell             | what must hold                                                                                            |
// |------------------|-----------------------------------------------------------------------------------------------------------|
// | any              | the expected node serves; no node whose daemon has ended keeps an address, a rule or a process            |
// | a web service    | no request on a new or a kept connection is lost, and no download or upload is cut                        |
// | promotable       | there are never two primaries                                                                             |
// | a database       | no acknowledged write is lost, and the old primary alone has the address throughout its demotion          |
// | a new daemon     | the same processes serve, and the primary stays one                                                       |
// | all nodes stop   | only the first row: all daemons end in time                                                               |
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Attempt } from "../../lab-kit/answer-log.js";
import { LastingConnections } from "../../lab-kit/lasting-connections.js";
import { WEB } from "../../lab-kit/machine-files.js";
import { LabError, monotonicMs, pause, waitFor } from "../../lab-kit/wait.js";
import type { Act } from "./acts.js";
import { atRest, type Stage } from "./cluster.js";
import { DATABASE, isPromotable, ROLE_FILE } from "./setup-files.js";

const PATIENCE_MS = 20_000;
/** Longer than a busy machine holds a service up. */
const SILENT_MS = 3000;
/** After the act, so that a late loss is seen. */
const AFTERWARDS_MS = 500;

/** Watches during an act. */
interface Judge {
  /** Returns the faults that it has seen. `switchedMs`: when users were first answered by another node. */
  verdict(switchedMs: number | undefined): Promise<readonly string[]>;
  close(): void;
}

export async function faultsOf(cluster: Stage, act: Act): Promise<readonly string[]> {
  const { lab, setup } = cluster;
  await act.prepare?.(cluster);
  const attempts = lab.askAlways(WEB, SILENT_MS);
  const judges: Judge[] = [];
  try {
    judges.push(
      setup.service === "database" ? await judgeWrites(cluster) : await judgeUsers(cluster, attempts),
    );
    if (isPromotable(setup)) judges.push(judgeRoles(cluster, act));
    if (act.servedBy === "still") judges.push(judgeProcesses(cluster));
    await waitFor("the first answers", () => attempts.at(-1)?.answeredBy, { timeoutMs: PATIENCE_MS });
    await act.perform(cluster);
    if (act.servedBy === "nobody") return await leftovers(cluster);
    const owner = await atRest(cluster.lab, (view) => isExpected(act, view.owner));
    await waitFor(`${owner} to answer`, () => attempts.at(-1)?.answeredBy === owner, {
      timeoutMs: PATIENCE_MS,
    });
    await pause(AFTERWARDS_MS);
    const answers = attempts.filter(({ answeredBy }) => answeredBy !== undefined);
    const switchedMs = answers.find(({ answeredBy }) => answeredBy !== answers[0]?.answeredBy)?.doneMs;
    const faults = [];
    if (act.servedBy === "still" && switchedMs !== undefined) faults.push("another node has answered");
    if (act.servedBy !== "still" && switchedMs === undefined) faults.push("no other node has answered");
    for (const judge of judges) faults.push(...(await judge.verdict(switchedMs)));
    return [...faults, ...(await leftovers(cluster))];
  } finally {
    for (const judge of judges) judge.close();
    lab.stopAsking();
  }
}

function isExpected({ servedBy }: Act, owner: string): boolean {
  if (servedBy === "another") return owner !== "alpha";
  return owner === (servedBy === "bravo" ? "bravo" : "alpha");
}

async function judgeUsers({ lab, setup }: Stage, attempts: readonly Attempt[]): Promise<Judge> {
  // nginx and HAProxy end a kept connection themselves. Any other service needs a pause in which the address can end it.
  const pauseMs = setup.service === "script" || setup.service === "promotable" ? 100 : 10;
  const load = { downloads: 2, uploads: 2, kept: 4, pauseMs, silentMs: SILENT_MS };
  const lasting = LastingConnections.from(lab.client, WEB, load);
  await lasting.downloadAgain();
  const verdict = async (switchedMs: number | undefined): Promise<readonly string[]> => {
    const spanning = await lasting.outlast(switchedMs ?? monotonicMs());
    // An act may move the address twice.
    await lasting.outlast(
      attempts.findLast(({ answeredBy }) => answeredBy !== attempts.at(-1)?.answeredBy)?.doneMs ?? 0,
    );
    const lost = attempts.filter(({ answeredBy }) => answeredBy === undefined);
    const when = (atMs: number): string =>
      `${Math.round(atMs - (switchedMs ?? attempts[0]?.sentMs ?? 0))} ms`;
    return [
      ...["download", "upload"]
        .filter((what) => !spanning.includes(what))
        .map((what) => `no ${what} was under way`),
      ...lost
        .slice(0, 1)
        .map(
          (one) => `${lost.length} new connections lost, the first at ${when(one.sentMs)}: ${one.failure}`,
        ),
      ...lasting
        .cutBetween(0, monotonicMs())
        .map(({ what, how, atMs }) => `${what} cut at ${when(atMs)}: ${how}`),
    ];
  };
  return { verdict, close: () => lasting.close() };
}

async function judgeWrites({ lab }: Stage): Promise<Judge> {
  const writer = lab.client.spawn([process.execPath, DATABASE, "write", WEB], ["pipe", "pipe", "inherit"]);
  if (writer.stdout === null) throw new LabError("the writer has no output");
  const lines: string[] = [];
  const output = createInterface({ input: writer.stdout }).on("line", (line) => lines.push(line));
  const close = (): void => void writer.stdin?.end();
  await waitFor("the first write", () => lines[0], { timeoutMs: PATIENCE_MS });
  // A standby that has just started needs a moment to connect.
  await pause(1000);
  const verdict = async (): Promise<readonly string[]> => {
    close();
    await once(output, "close");
    const { acknowledged, lost } = JSON.parse(lines[1] ?? "") as {
      acknowledged: number;
      lost: readonly string[];
    };
    return lost.length === 0 ? [] : [`${lost.length} of ${acknowledged} acknowledged writes lost`];
  };
  return { verdict, close };
}

function judgeRoles({ lab, setup }: Stage, act: Act): Judge {
  const faults = new Set<string>();
  const roleOf = (name: string): string => lab.node(name).read(ROLE_FILE).trim();
  const leads = (name: string): boolean => ["primary", "demoting"].includes(roleOf(name));
  // Nodes are read one after the other, so a role is read again after what it is compared with.
  const timer = setInterval(() => {
    const leaders = lab.names.filter(leads).filter(leads);
    if (leaders.length > 1) faults.add(`two primaries: ${leaders.join()}`);
    if (act.servedBy === "still" && roleOf("alpha") !== "primary") faults.add(`alpha was ${roleOf("alpha")}`);
    if (setup.service !== "database") return;
    for (const name of leaders.filter((one) => roleOf(one) === "demoting")) {
      const holders = lab.holdersOf(WEB).join();
      if (holders !== name && roleOf(name) === "demoting")
        faults.add(`the address was on ${holders || "no node"} while ${name} was demoted`);
    }
  }, 10);
  return { verdict: () => Promise.resolve([...faults]), close: () => clearInterval(timer) };
}

function judgeProcesses({ lab }: Stage): Judge {
  const servers = (): string =>
    lab
      .node("alpha")
      .host.processes()
      .filter(({ commandLine }) => /^nginx: |^\S*haproxy .*-W|(web-server|database)\.js/.test(commandLine))
      .map(({ pid }) => pid)
      .join();
  const before = servers();
  const verdict = (): Promise<readonly string[]> =>
    Promise.resolve(
      before !== "" && servers() === before ? [] : [`processes ${before} served, now ${servers()}`],
    );
  return { verdict, close: () => undefined };
}

/** What is left on nodes whose daemon has ended. */
async function leftovers({ lab }: Stage): Promise<readonly string[]> {
  const found: string[] = [];
  for (const { name, host } of lab.nodes.filter((node) => !node.isLaunched())) {
    if (lab.holdersOf(WEB).includes(name)) found.push(`${name} still has the address`);
    const leftOpen = /daemon\.left-open .*/.exec(lab.node(name).logTail(5))?.[0];
    if (leftOpen !== undefined) found.push(`${name} logged ${leftOpen}`);
    const processes = (): string[] =>
      host
        .processes()
        .flatMap(({ pid, state, commandLine }) => (pid === host.pid || state === "Z" ? [] : [commandLine]));
    // A process that was killed needs a moment to end.
    await waitFor("", () => processes().length === 0, { timeoutMs: 2000, everyMs: 100 }).catch(() =>
      found.push(`${name} still runs ${processes().join(", ")}`),
    );
    const tables = (await host.must(["nft", "list", "tables"])).trim();
    if (tables !== "") found.push(`${name} still has ${tables}`);
  }
  return found;
}
