// Runs each kind of job once to find its steps, and then with a crash at one of them. A step is a change of a file of the job, a request to a daemon
// or its answer, or the start or the end of a program. Each seed is another crash, and SYSTOLE_SEEDS=1-200 tries all.
import { expect, it } from "vitest";
import { firstSeeds, seeds } from "../seeds.js";
import type { SimulatedMachine } from "./machine/machine.js";
import {
  HEARTBEAT_FILES,
  inBackground,
  startDaemon,
  startedWith,
  WEB_AT_HOME,
  withWatchdogs,
  writtenWith,
} from "./operating.js";
import { ADDRESS, type SimulatedDaemons } from "./simulated-daemons.js";

const LOCK = "/var/lib/systole/job";
const DROP_IN = "/run/systemd/system/systole.service.d/zz-systole-drill.conf";
const JOB_FILES = /\/(?:job|last-job|update-turn|job-worker\.pid|zz-systole-drill\.conf)$/;
/** Orders the crashes by multiples of the golden ratio, so that few seeds spread over all steps. */
const rank = (index: number): number => (index * 0.618034) % 1;

const CRASHES = {
  worker: (machine) => machine.process("job-worker")?.signal("SIGKILL"),
  daemon: (machine) => machine.daemon?.signal("SIGKILL"),
  machine: (machine) => machine.reset(),
} satisfies Record<string, (machine: SimulatedMachine) => void>;

/** `visit`: at which visit of the step it strikes. Without one: at each. */
interface Crash {
  readonly victim: keyof typeof CRASHES;
  readonly step: string;
  readonly visit?: number;
}

const jobOn = (machine: SimulatedMachine): Record<string, unknown> =>
  JSON.parse(
    /\{.*\}/.exec(machine.read(LOCK) ?? machine.read("/var/lib/systole/last-job") ?? "")?.[0] ?? "{}",
  );

class Run {
  /** The crashes that were possible. */
  readonly crashes: Crash[] = [];
  /** Commands, reboots and faults, such as "bravo upgrade 0", which ends with the round. */
  readonly actions: string[] = [];
  readonly violations = new Set<string>();
  private hasStruck = false;
  private readonly visits = new Map<string, number>();
  private readonly standby = new Set<SimulatedMachine>();

  constructor(
    private readonly cluster: SimulatedDaemons,
    private readonly crash?: Crash,
  ) {
    for (const machine of cluster.machines) {
      machine.programs.set(
        "upgrade",
        (process) => ((machine.version = "9.9.9"), process.sleep(1000).then(() => 0)),
      );
      machine.disk.watchers.add((path) => JOB_FILES.test(path) && this.reach(machine, path));
      this.watchRequests(machine);
      this.watchPrograms(machine);
    }
  }

  /** Continues an update that has stopped after a single crash, and notes the invariants that do not hold. */
  async perform(line: string): Promise<Record<string, unknown>> {
    const { cluster, crash, actions } = this;
    let job = await this.outcomeOf(line);
    this.require(crash === undefined || this.hasStruck, "the step was not reached");
    if (job["state"] !== undefined)
      this.require(job["state"] === "done" || Boolean(job["problem"]), "the job gives no reason");
    if (job["state"] === "refused") this.require(actions.length === 0, "a refused job has changed something");
    if (crash !== undefined && crash.visit === undefined) return job;
    if (job["state"] === "stopped") {
      this.require(
        cluster.machines.every(({ files }) => files.exists(LOCK)),
        "a stopped update has lost the lock",
      );
      if (job["step"] === "hand-over") await this.checkRemains();
      job = await this.outcomeOf("update --continue");
      this.require(job["state"] === "done", `--continue does not complete the update: ${job["problem"]}`);
    }
    if (job["state"] === "done") {
      // A machine that fails loses its group, as it would without a job.
      this.require(
        crash?.victim === "machine" || cluster.servers().join() === "alpha",
        "the group is not back",
      );
      for (const node of /--nodes (\S+)/.exec(line)?.[1]?.split(",") ?? [])
        this.require(actions.join().includes(`${node} upgrade`), `${node} was left out`);
      if (line.includes("--stop-service"))
        this.require(actions.length > 0, "it has passed without its fault");
    }
    this.require(!cluster.machines.some(({ files }) => files.exists(LOCK)), "a node keeps the lock");
    await this.checkRemains();
    return job;
  }

  private async outcomeOf(line: string): Promise<Record<string, unknown>> {
    const { cluster } = this;
    const command = inBackground(cluster.bravo, line);
    // A job whose worker always dies ends only at the time limit of its step.
    const limitMs = (this.crash && !this.crash.visit ? 25 : 4) * 60_000;
    const isQuiet = (one: SimulatedMachine) => one.daemon !== undefined && !one.process("job-worker");
    const hasEnded = async () => {
      if (!("code" in command) || !cluster.machines.every(isQuiet)) return false;
      await cluster.pass(3000);
      await cluster.bravo.systole("update --status");
      return cluster.machines.every((one) => jobOn(one)["state"] !== "running");
    };
    await cluster.until(hasEnded, limitMs).catch(() => this.violations.add("it neither ends nor stops"));
    return jobOn(cluster.bravo);
  }

  private async checkRemains(): Promise<void> {
    const { cluster, crash } = this;
    const { record, groups } = await cluster.alpha.status();
    // No process is left to end the move back, so it expires: docs/guides/maintenance.md.
    const mayExpire = crash?.victim !== "daemon" && crash?.step.includes("in return");
    this.require(!record?.wishes.some(({ forMs }) => !(mayExpire && forMs)), "the group has a move");
    this.require(Object.keys(record?.modes ?? {}).length === 0, "a node is in standby");
    this.require(!groups[0]?.failures?.length, "the service has a failure");
    this.require(cluster.servers().length === 1, "the service is stopped");
    this.require(cluster.alpha.card.listenerCount("rules deleted") === 0, "alpha has the rules of a cut");
    this.require(!cluster.alpha.files.exists(DROP_IN), "alpha has a delayed restart");
  }

  private watchRequests(machine: SimulatedMachine): void {
    const note = machine.note.bind(machine);
    machine.note = (name, fields = {}, level) => {
      note(name, fields, level);
      this.require(name !== "daemon.service.failed", `${machine.name} logs ${fields["reason"]}`);
      if (!name.startsWith("operator.")) return;
      const { kind, to, mode } = fields;
      if (name === "operator.requested" && kind === "move" && to === undefined) this.begin(machine, "fault");
      if (mode === "online") this.standby.delete(machine);
      if (mode === "standby") this.require(this.standby.add(machine).size === 1, "two nodes are in standby");
      this.reach(machine, `${name} ${kind}`);
    };
  }

  private watchPrograms(machine: SimulatedMachine): void {
    const [start, stop] = [machine.start.bind(machine), machine.systemd.stop.bind(machine.systemd)];
    const fault = (): void => (this.begin(machine, "fault"), this.reach(machine, "the fault"));
    const working = new Set<unknown>();
    machine.systemd.stop = (...args) => {
      const isByWorker = machine.world.blame === machine.process("job-worker")?.crash;
      return (isByWorker && fault(), stop(...args));
    };
    machine.start = (launch) => {
      const process = start(launch);
      const name = /^(?:upgrade|reboot|nft)|job-worker|restart-daemon/.exec(launch.words.join(" "))?.[0];
      if (process === undefined || name === undefined) return process;
      if (name === "upgrade" || name === "reboot") this.begin(machine, name);
      if (launch.input?.includes("timeout")) this.begin(machine, "fault");
      this.reach(machine, `the start of ${name}`);
      process.own(() => (working.delete(process), this.reach(machine, `the end of ${name}`)));
      if (name !== "job-worker") return process;
      const { processes } = process.ports;
      const { signal, run } = processes;
      processes.signal = (pid, how) => (how !== "SIGCONT" && fault(), signal(pid, how));
      processes.run = (...args) => (
        process.isAlive && this.require(working.add(process).size === 1, "two workers on one node"),
        run(...args)
      );
      return process;
    };
  }

  /** Checks what must hold whenever a command, a reboot or a fault begins. */
  private begin(machine: SimulatedMachine, what: string): void {
    const { machines } = this.cluster;
    const action = `${machine.name} ${what} ${jobOn(machine)["round"]}`;
    this.require(!this.actions.includes(action), `a second ${action}`);
    this.actions.push(action);
    this.require(
      machines.every(({ files }) => files.exists(LOCK)),
      `${action} without the lock`,
    );
    if (what === "fault") return;
    this.require(!machine.card.has(ADDRESS), `${action} while it runs the group`);
    this.require(
      machines.every(({ card }) => card.hasPower),
      `${action} while its peer is off`,
    );
  }

  private reach(machine: SimulatedMachine, what: string): void {
    if (!machine.card.hasPower) return;
    const [{ crash }, { world }, job] = [this, machine, jobOn(machine)];
    const step = `${machine.name} in ${job["step"]} of ${job["node"]}: ${what}`;
    const visit = (this.visits.get(step) ?? 0) + 1;
    this.visits.set(step, visit);
    this.crashes.push({ victim: "daemon", step, visit }, { victim: "machine", step, visit });
    if (machine.process("job-worker")) this.crashes.push({ victim: "worker", step, visit });
    if (crash?.step !== step || (crash.visit ?? visit) !== visit) return;
    this.hasStruck = true;
    world.after(0, () => CRASHES[crash.victim](machine));
    // Without systemd an operator starts a daemon that has crashed, or whose drill has lost its worker: plugins/drill/README.md.
    if (!machine.hasSystemd)
      world.after(crash.victim === "daemon" ? 600 : 20_000, () => startDaemon(machine));
  }

  private require(holds: boolean, otherwise: string): void {
    if (!holds) this.violations.add(otherwise);
  }
}

const withPlacement = () => writtenWith(2, `groups: { ${WEB_AT_HOME.replace("auto", "manual")} }`);
const withoutSystemd = () =>
  startedWith({ ...HEARTBEAT_FILES, "allow-updates": "" }, 2, { hasSystemd: false });
const REBOOTS = "update --nodes alpha,bravo --reboot always --reboot-timeout 1m -- upgrade";

it.each([
  [REBOOTS, withPlacement, 4, "alpha upgrade 0,alpha reboot 0,bravo upgrade 0,bravo reboot 0"],
  ["update --nodes alpha -- upgrade", withoutSystemd, 4, "alpha upgrade 0"],
  ["drill web", withPlacement, 2, "alpha fault 0"],
  ["drill --cut-link --for 8s", withoutSystemd, 2, "alpha fault 0"],
  ["drill --stop-service", withPlacement, 2, "alpha fault 0"],
  ["drill --kill-daemon --for 8s", withPlacement, 2, "alpha fault 0"],
  ["drill --kill-daemon --for 9s", withoutSystemd, 2, "alpha fault 0"],
  ["drill --freeze-daemon --ignore node-fenced", withWatchdogs, 2, "alpha fault 0"],
])("a crash in `%s` breaks no invariant", async (line, make, count, actions) => {
  const calm = new Run(await make());
  expect(await calm.perform(line)).toMatchObject({ state: "done" });
  expect([calm.actions.join(), ...calm.violations]).toEqual([actions]);
  // After its first step, the second turn of an update repeats the first. The observer's steps are the same for every fault.
  const wanted = line.startsWith("drill --") ? /of alpha/ : line === REBOOTS ? /of alpha|check of/ : /of/;
  const crashes = calm.crashes.filter(({ step }) => wanted.test(step));
  expect(crashes.length).toBeGreaterThan(10);
  const order = [...crashes.keys()].toSorted((one, other) => rank(one) - rank(other));
  const found: string[] = [];
  for (const seed of seeds(firstSeeds(count)).slice(0, crashes.length)) {
    const crash = crashes[order[seed % order.length] ?? 0];
    const run = new Run(await make(), crash);
    await run.perform(line);

    for (const violation of run.violations)
      found.push(`seed ${seed}: ${violation}: ${JSON.stringify(crash)}`);
  }
  expect(found).toEqual([]);
});

it.each([
  ["machine", "reboot", "the start of job-worker", withPlacement],
  ["worker", "hand-over", "operator.done node-mode", withoutSystemd],
] as const)(
  "an update stops at its time limit if the %s fails each time in %s",
  async (victim, step, what, make) => {
    const run = new Run(await make(), { victim, step: `alpha in ${step} of alpha: ${what}` });
    expect([await run.perform(REBOOTS), ...run.violations]).toMatchObject([{ state: "stopped", step }]);
  },
);

it("a drill clears the failure of the service, although the daemon dies during the cleanup", async () => {
  const step = "alpha in fault of alpha: operator.requested cleanup";
  const run = new Run(await withPlacement(), { victim: "daemon", step, visit: 1 });
  await run.perform("drill --stop-service");
  expect([...run.violations]).toEqual([]);
});
