// `npm run bench:database -- --against patroni`: three nodes of PostgreSQL through three acts, under Systole as `init` makes it, and under Patroni.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ADDRESS, type Machine } from "../databases/database.js";
import { NativeLab } from "../databases/native-lab.js";
import {
  DEFAULT_TIMINGS,
  LOWEST_TIMINGS,
  PatroniCluster,
  type PatroniSettings,
} from "../databases/patroni.js";
import { sendSignal } from "../lab-kit/host.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";
import { alignColumns, figuresOf, ratioOf, secondsCell } from "./comparison.js";

/** A running cluster. */
interface Contender {
  readonly native: NativeLab;
  /** Where its client looks for the primary. */
  readonly hosts: readonly string[];
  /** Faults should come at any point of its loop. */
  readonly loopMs: number;
  /** Resolves to the primary when every standby follows. */
  whole(): Promise<Machine>;
  switchOver(primary: Machine): Promise<unknown>;
  boot(machine: Machine): Promise<unknown>;
}

interface Options {
  readonly runs: number;
  readonly hasPooler: boolean;
}

const REST_MS = 4000;

async function systole(): Promise<Contender> {
  const native = await NativeLab.open();
  const { lab } = native;
  return {
    native,
    hosts: [ADDRESS],
    loopMs: 1000,
    whole: () => native.whole(),
    switchOver: async ({ name }) => {
      await lab.systole(name, "move", "db", lab.names.find((one) => one !== name) ?? "");
      await lab.systole(name, "clear", "db");
    },
    boot: (machine) => machine.start(),
  };
}

async function patroni(timings: PatroniSettings): Promise<Contender> {
  const cluster = await PatroniCluster.open(timings);
  return {
    native: cluster.native,
    hosts: cluster.native.lab.nodes.map(({ address }) => address),
    loopMs: timings.loop_wait * 1000,
    whole: () => cluster.whole(),
    switchOver: (primary) => cluster.switchOver(primary),
    boot: (machine) => cluster.boot(machine),
  };
}

const CONTENDERS: Readonly<Record<string, () => Promise<Contender>>> = {
  Systole: systole,
  "Patroni's defaults": () => patroni(DEFAULT_TIMINGS),
  "its lowest settings": () => patroni(LOWEST_TIMINGS),
  "the same, not strict": () => patroni({ ...LOWEST_TIMINGS, synchronous_mode_strict: false }),
};

const ACTS: Readonly<Record<string, (contender: Contender, primary: Machine) => Promise<unknown>>> = {
  switchover: (contender, primary) => contender.switchOver(primary),
  "killed server": async ({ native }, primary) =>
    native
      .serverOf(primary)
      .slice(0, 1)
      .forEach((pid) => sendSignal(pid, "SIGKILL")),
  "lost machine": ({ native }, { name }) => native.lab.power.switchOff(name),
};

/** Starts a PgBouncer with its defaults for each of the contender's hosts, on the client's machine. Returns their addresses. */
function startPoolers({ native: { lab }, hosts }: Contender): readonly string[] {
  return hosts.map((host, index) => {
    const [address, path] = [`127.0.0.${index + 1}`, join(lab.directory, `pooler-${index}.ini`)];
    const settings = `listen_addr = ${address}\nlisten_port = 5432\nunix_socket_dir =\nauth_type = any\npool_mode = transaction\nuser = postgres`;
    writeFileSync(path, `[databases]\npostgres = host=${host} user=postgres\n[pgbouncer]\n${settings}\n`);
    lab.client.spawn(["pgbouncer", path], ["ignore", "ignore", "ignore"]);
    return address;
  });
}

/** By act: the seconds without writes in each run. Also the number of acknowledged rows that are missing in the end. */
async function measure(
  contender: Contender,
  { runs, hasPooler }: Options,
): Promise<{ seconds: Map<string, number[]>; lost: number }> {
  const { native } = contender;
  const { lab } = native;
  const seconds = new Map(Object.keys(ACTS).map((act): [string, number[]] => [act, []]));
  native.write(...(hasPooler ? startPoolers(contender) : contender.hosts));
  for (let run = 0; run < runs; run += 1)
    for (const [act, perform] of Object.entries(ACTS)) {
      const primary = await contender.whole();
      await pause(REST_MS + Math.random() * contender.loopMs);
      const sinceMs = monotonicMs();
      await perform(contender, primary);
      await pause(500);
      await native.writesAgain();
      await pause(1000);
      seconds.get(act)?.push(native.longestGapMs(sinceMs) / 1000);
      if (!lab.power.isOff(primary.name)) continue;
      await lab.power.boot(primary.name);
      await contender.boot(primary);
    }
  return { seconds, lost: (await native.lostRows((await contender.whole()).address)).length };
}

export async function besidePatroni(options: Options): Promise<void> {
  const results = [];
  for (const [name, open] of Object.entries(CONTENDERS)) {
    console.error(`${name} …`);
    const contender = await open();
    results.push(await measure(contender, options).finally(() => contender.native.lab.close()));
    console.error(Object.fromEntries(results.at(-1)?.seconds ?? []));
  }
  const rows = [];
  for (const act of Object.keys(ACTS)) {
    const [own, ...others] = results.map(({ seconds }) => figuresOf(seconds.get(act) ?? []));
    rows.push([
      `${act}: s without writes`,
      secondsCell(own),
      ...others.flatMap((other) => [secondsCell(other), String(ratioOf(other, own) ?? "-")]),
    ]);
  }
  const [first = "", ...names] = Object.keys(CONTENDERS);
  const lost = results.flatMap((one, index) => (index === 0 ? String(one.lost) : [String(one.lost), ""]));
  console.log(
    alignColumns([
      ["PostgreSQL 15, 3 nodes", first, ...names.flatMap((name) => [name, "ratio"])],
      ...rows,
      ["acknowledged rows lost", ...lost],
    ]),
  );
  console.log(
    `Medians (min-max) of ${options.runs}. Systole has the preset vm, in which an unreachable node counts as offline after 5 s.`,
  );
}
