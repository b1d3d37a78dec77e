// Makes a copy that cannot follow one that can: with pg_rewind, or with pg_basebackup.
import { join } from "node:path";
import { type CopySource, defineEvent, eventReporter, type Expendable, lastWords } from "@systole/sdk";
import type { Archive } from "./archive.js";
import { BackgroundJob } from "./background-job.js";
import { commitsAlone } from "./checks.js";
import { rateOption } from "./copy-rate.js";
import { canSpare, controlData, kept, spaceAt, timeStamp } from "./data-directory.js";
import { setStartedAtBoot } from "./debian.js";
import { identityOf, markComplete, markIncomplete, OWN_LABEL } from "./identity.js";
import { findPostmaster } from "./postmaster.js";
import { askPrimary, compare, factsOfPrimary, logOfPrimary, routeTo, toPrimary } from "./primary-facts.js";
import { endPlan, makeRoom, planRoom } from "./room.js";
import type { Server } from "./server.js";
import { lastComplaint } from "./server-log.js";
import { type Route, serverFile } from "./settings.js";
import { Stall } from "./stall.js";
import { isSegment, positionOf, startOf } from "./wal.js";

const CHECKPOINT_MS = 3_600_000;
/** @limit Databases: Wait of a rewind for a free connection to the primary. The data is copied again, which needs none. */
const CONNECTION_MS = 20_000;
const WATCH_MS = 5000;
/** @limit Databases: Rewinds whose removed log is kept. The oldest is deleted. */
const KEPT_REWINDS = 5;

const EVENTS = {
  "postgresql.data-kept": defineEvent(
    "warn",
    { path: "text" },
    "has kept the data that only this node had in {path}",
    {
      advice: "delete {path} when you no longer need it",
    },
  ),
  "postgresql.data-deleted": defineEvent(
    "warn",
    { path: "text", reason: "text" },
    "has deleted its old data in {path} to rebuild the replica, and could not keep it: {reason}",
  ),
  "postgresql.rewind-failed": defineEvent(
    "warn",
    { reason: "text" },
    "cannot rewind its data, and rebuilds the replica: {reason}",
  ),
};

export class Replacement {
  readonly job: BackgroundJob;

  constructor(
    private readonly server: Server,
    private readonly archive: Archive,
  ) {
    this.job = new BackgroundJob(server.here);
  }

  async copy(
    source: CopySource,
    signal: AbortSignal,
    expendable?: Expendable,
    rate?: string,
  ): Promise<void | false> {
    const { server, job } = this;
    const { here } = server;
    const { data } = here.paths;
    const key = `copy ${source.node} ${source.term}`;
    if (!(await job.is(key))) {
      const route = await routeTo(here, source, signal);
      const primary = await factsOfPrimary(here, route, signal);
      await compare(here, primary, signal);
      await job.clear(signal);
      const mayDelete =
        expendable === "all" || (expendable === "if-synchronous" && !(await this.commitsAlone(signal)));
      const plan = await planRoom(here, primary, mayDelete, signal);
      if (plan === undefined) return false;
      await this.archive.flush(signal);
      await server.stop(false, signal);
      await setStartedAtBoot(here, false, signal);
      for (const fate of await makeRoom(here, plan, signal))
        if ("keptIn" in fate) this.report("postgresql.data-kept", { path: fate.keptIn });
        else this.report("postgresql.data-deleted", fate);
      const options = [
        "--checkpoint=fast",
        `--label=${OWN_LABEL}`,
        "--progress",
        "--no-manifest",
        "--no-password",
        ...(await rateOption(here, route, primary, rate, signal)),
        ...(plan.wal === undefined ? [] : [`--waldir=${plan.wal}`]),
      ];
      await job.start(key, ["pg_basebackup", "-D", data, "-d", toPrimary(here, route), ...options], signal);
    }
    if (!(await job.ended(signal))) throw new Error(await this.failure("pg_basebackup", signal));
    await here.account.write(join(data, "standby.signal"), "");
    await markComplete(here);
    await endPlan(here);
  }

  async rewind(source: CopySource, signal: AbortSignal): Promise<boolean> {
    const { server, job } = this;
    const { here } = server;
    const { paths } = here;
    const key = `rewind ${source.node} ${source.term}`;
    if (!(await job.is(key))) {
      if ((await identityOf(here)) === undefined) return this.giveUp("an earlier rewind was interrupted");
      if (await this.commitsAlone(signal))
        return this.giveUp("synchronous_commit is not on, so a rewind could erase acknowledged commits");
      const route = await routeTo(here, source, signal);
      // pg_rewind reads the timeline of the source from its last checkpoint, and the end of its own log from the last restartpoint.
      await askPrimary(here, route, "checkpoint", signal, { timeoutMs: CHECKPOINT_MS });
      const { forks, start, segmentBytes } = await logOfPrimary(here, route, signal);
      if (!(await this.getsConnection(route, signal)))
        return this.giveUp(`${source.node} has no free connection`);
      await job.clear(signal);
      await this.archive.flush(signal);
      await server.stop(false, signal, true);
      const control = await controlData(here, signal);
      const timeline = Number(control["Min recovery ending loc's timeline"]);
      const [, fork = start] = forks.findLast(([one]) => one <= timeline) ?? [];
      if (fork < start) return this.giveUp(`${source.node} does not have the WAL that it needs`);
      const end = positionOf(control["Minimum recovery ending location"]);
      await this.keepLog(fork, end, segmentBytes, signal).catch(() => signal.throwIfAborted());
      await markIncomplete(here);
      const options = [
        `--source-server=${toPrimary(here, route)}`,
        `--config-file=${serverFile(paths)}`,
        "--progress",
        "--no-ensure-shutdown",
      ];
      await job.start(key, ["pg_rewind", "-D", paths.data, ...options], signal);
    }
    if (!(await job.ended(signal))) {
      // Until it says how much it copies, it has changed nothing.
      const output = await job.output();
      const isUnchanged = /^pg_rewind: error/m.test(output) && !/need to copy|%\)/.test(output);
      if (isUnchanged) await markComplete(here);
      const reason = await this.failure("pg_rewind", signal);
      if (isUnchanged && /connection/.test(output)) throw new Error(reason);
      return this.giveUp(reason);
    }
    // It is consistent only when it has applied the log up to the end of the rewind.
    await server.start(source, signal).catch(() => signal.throwIfAborted());
    const stall = new Stall(here);
    const hasRecovered = async (): Promise<boolean> => (await findPostmaster(here))?.isOpen !== false;
    while (!(await here.until(hasRecovered, signal, WATCH_MS))) {
      await stall.watchClosed(source);
      if (stall.cannotFollow !== undefined) return this.giveUp(stall.cannotFollow);
    }
    if ((await findPostmaster(here)) === undefined)
      return this.giveUp(`the server does not start afterwards: ${await lastComplaint(here)}`);
    await markComplete(here);
    return true;
  }

  private commitsAlone(signal: AbortSignal): Promise<boolean> {
    return commitsAlone(this.server.here, this.server.asker(signal), signal);
  }

  /** The primary makes room for one within seconds, unless superusers have taken all. */
  private async getsConnection(route: Route, signal: AbortSignal): Promise<boolean> {
    const { here } = this.server;
    const connects = (): Promise<boolean> =>
      askPrimary(here, route, "select", signal, { isOrdinary: true }).then(
        () => true,
        // This rejects if the primary is gone.
        () => askPrimary(here, route, "select pg_sleep(1)", signal).then(() => false),
      );
    return here.until(connects, signal, CONNECTION_MS);
  }

  /** Copies the segments from the fork on, in which pg_waldump shows what the rewind removes. */
  private async keepLog(fork: number, end: number, segmentBytes: number, signal: AbortSignal): Promise<void> {
    const { here } = this.server;
    const { data, work } = here.paths;
    const names = (await here.account.readdir(join(data, "pg_wal"))).filter(
      (name) =>
        isSegment(name) &&
        startOf(name, segmentBytes) > fork - segmentBytes &&
        startOf(name, segmentBytes) <= end,
    );
    const older = (await kept(here, "wal")).slice(0, 1 - KEPT_REWINDS);
    await here.account.run(["rm", "-rf", ...older], signal);
    if (names.length === 0 || !canSpare(names.length * segmentBytes, await spaceAt(here, work))) return;
    const path = join(work, `kept-wal-${timeStamp(here)}`);
    await here.account.run(
      ["install", "-m", "600", "-D", "-t", path, ...names.map((name) => join(data, "pg_wal", name))],
      signal,
    );
    this.report("postgresql.data-kept", { path });
  }

  private async failure(program: string, signal: AbortSignal): Promise<string> {
    const output = (await this.job.output()).split(/[\r\n]/).filter((line) => !/%\)/.test(line));
    await this.job.clear(signal);
    return lastWords({ stdout: "", stderr: output.join("\n") }) || `${program} was interrupted`;
  }

  private giveUp(reason: string): false {
    this.report("postgresql.rewind-failed", { reason });
    return false;
  }

  private readonly report: ReturnType<typeof eventReporter<typeof EVENTS>> = (name, fields) =>
    eventReporter(EVENTS, this.server.here.host.log)(name, fields);
}
