// One node's turn in an update.
//
//   step          the node                                             next
//   check         makes sure that the cluster can do without it        hand-over
//   hand-over     goes into standby                                    command
//   command       runs the operator's command                          check-result
//   check-result  replaces an outdated daemon, and checks its health   reboot, return
//   reboot        reboots, unless it has done so since the command     check-boot
//   check-boot    checks its health                                    return
//   return        leaves standby, and moves the groups back            check of the next node; done
//
// Invariants:
// - At most one node is out of service, and it runs no group when its command or its reboot begins.
// - The next node begins only when the standbys of replicated resources follow again, and a failover is as safe as before.
// - The command and the reboot run at most once in a round: each is recorded on disk before it begins.
import { advised } from "@systole/core/command-lines";
import * as v from "valibot";
import { refusal } from "../../kit/exit-codes.js";
import { Replication } from "../../node/status/replication-schema.js";
import { readStored, STEP_MS, writeStored, type UpdateOrder } from "./job.js";
import { ownersIn, requireNone, type WorkerHost } from "./worker-host.js";
import type { Steps, Transition, Worker } from "./worker.js";

/** Links, quorums and services may need a moment after a command or a reboot. */
const RECOVERY_MS = 20_000;
const RETRY_MS = 3000;

/** What a node must remember of its turn through a reboot. */
const Notes = v.object({
  owners: v.record(v.string(), v.string()),
  wasInStandby: v.boolean(),
  /** As it was before the hand-over. */
  replication: v.optional(v.array(Replication)),
  /** The boot in which the command ran. */
  bootId: v.optional(v.string()),
  /** The command or reboot that was begun last, as its step and round. */
  begun: v.optional(v.string()),
});
type Notes = v.InferOutput<typeof Notes>;
const NOTES = "update-turn";

export async function updateSteps(worker: Worker, order: UpdateOrder): Promise<Steps> {
  const { host } = worker;
  // Only nodes of the order were asked whether they accept the command.
  if (!order.nodes.includes(host.node)) throw refusal(`${host.node} is not among the nodes of this update`);
  await worker.replicate();
  const turn = new Turn(worker, host, order, await readStored(host.store, NOTES, Notes));
  return {
    check: () => turn.check(),
    "hand-over": () => turn.handOver(),
    command: () => turn.runCommand(),
    "check-result": () => turn.checkResult(),
    reboot: () => turn.reboot(),
    "check-boot": () => turn.awaitHealth().then(() => ({ step: "return" })),
    return: () => turn.returnGroups(),
  };
}

class Turn {
  constructor(
    private readonly worker: Worker,
    private readonly host: WorkerHost,
    private readonly order: UpdateOrder,
    private notes: Notes = { owners: {}, wasInStandby: false },
  ) {}

  async check(): Promise<Transition> {
    const { worker, host } = this;
    const { node } = host;
    await worker.publish({ line: `${node} checks that the cluster can do without it` });
    requireNone(await host.doctor("cluster"), [...worker.job.ignore, "group-moving", "replica-catching-up"]);
    const status = await worker.settled();
    const mode = status.record?.modes[node];
    if (mode === "maintenance")
      throw refusal(`${node} is in maintenance; ${advised`systole node online ${node}`} ends that`);
    const owners = ownersIn(status);
    const groups = Object.keys(owners).filter((group) => owners[group] === node);
    requireNone(await host.forecast({ how: "standby", name: node }, groups), worker.job.ignore);
    await this.save({ owners, wasInStandby: mode === "standby", replication: status.replication });
    const line = `${node} moves ${groups.join(", ")} away`;
    return { step: "hand-over", line: groups.length > 0 ? line : undefined };
  }

  async handOver(): Promise<Transition> {
    try {
      await this.vacate();
    } catch (error) {
      // The node is unchanged, so it can serve while the update is stopped.
      await this.worker.cleanUp(() => this.endStandby());
      throw error;
    }
    return { step: "command", withinMs: this.order.commandMs + STEP_MS };
  }

  async runCommand(): Promise<Transition> {
    const { worker, host, order } = this;
    if (this.notes.begun === this.attempt)
      throw refusal(
        `${host.node} was rebooted, or the update's process was killed, while the command ran. Its result is unknown, and it may still run; see ${host.logPath} there`,
      );
    await this.vacate();
    await worker.publish({ withinMs: order.commandMs + STEP_MS, line: `${host.node} runs the command` });
    await this.beginAttempt();
    await host.runCommand(order);
    return { step: "check-result" };
  }

  /** Checks before the reboot too, because without a cluster state the groups may fail back as soon as the node is up. */
  async checkResult(): Promise<Transition> {
    const { host, order } = this;
    const needsReboot = order.reboot === "always" || (await host.isRebootRequired());
    if (needsReboot && order.reboot !== "never") {
      await this.awaitHealth();
      await this.vacate();
      const unit = await host.disabledUnit();
      const advice =
        unit &&
        `, and does not start Systole by itself; run ${advised`systemctl start ${unit}`} there when it is up`;
      return { step: "reboot", withinMs: order.rebootMs, line: `${host.node} reboots${advice ?? ""}` };
    }
    await this.replaceDaemon();
    await this.awaitHealth();
    const line = `${host.node} needs a reboot, which --reboot never leaves to you`;
    return { step: "return", line: needsReboot ? line : undefined };
  }

  async reboot(): Promise<Transition> {
    const { worker, host } = this;
    if ((await host.bootId()) !== this.notes.bootId)
      return { step: "check-boot", line: `${host.node} is back` };
    if (this.notes.begun !== this.attempt) {
      if (worker.job.round > 0) await this.vacate();
      await this.beginAttempt();
      await host.reboot();
    }
    await worker.jobs.pause(this.order.rebootMs);
    throw refusal(`${host.node} has accepted \`reboot\`, but still runs`);
  }

  async returnGroups(): Promise<Transition> {
    const { worker, order, notes } = this;
    const { node } = this.host;
    await this.endStandby();
    await worker.replicated(notes.replication);
    const { groups } = await worker.restore(notes.owners);
    await worker.replicated(notes.replication);
    // Only now does it show whether the updated services start.
    await this.awaitHealth();
    const own = groups.filter(({ owner }) => owner === node).map(({ key }) => key);
    const runs = own.length > 0 ? `, and runs ${own.join(", ")}` : "";
    const line = `${node} is updated${notes.wasInStandby ? ", and stays in standby" : runs}`;
    const next = order.nodes[order.nodes.indexOf(node) + 1];
    return next === undefined ? { state: "done", line } : { node: next, step: "check", line };
  }

  async awaitHealth(): Promise<void> {
    const { worker, host } = this;
    await worker.settled();
    const examine = async (): Promise<void> => requireNone(await host.doctor("node"), worker.job.ignore);
    await worker.retry(examine, RECOVERY_MS, RETRY_MS);
  }

  /** Repeated before the command and the reboot, because a failure or an operator may have brought a group back. */
  private async vacate(): Promise<void> {
    const { worker, host } = this;
    await host.operate({ command: "node-mode", mode: "standby" });
    const { groups, alerts = [] } = await worker.settled();
    const left = groups.find(({ owner, state }) => owner === host.node && state !== "stopped");
    if (left !== undefined) throw refusal(`${left.key} is still on ${host.node}: ${left.why}`);
    const outages = alerts.filter(({ level }) => level === "outage");
    requireNone(outages, worker.job.ignore);
  }

  /** Without a cluster state standby ends by itself. A node takes back no group that it did not run, although it is its home. */
  private async endStandby(): Promise<void> {
    const { worker, host } = this;
    const { record, coordinator } = await worker.status();
    if (record?.modes[host.node] !== "standby" || this.notes.wasInStandby) return;
    const recordOnly = coordinator === undefined;
    await host.operate({ command: "node-mode", mode: "online", ...(recordOnly && { recordOnly }) });
  }

  private async replaceDaemon(): Promise<void> {
    const { worker, host } = this;
    if (await host.isDaemonCurrent()) return;
    const version = await host.installedVersion();
    await worker.publish({ line: `${host.node} restarts its daemon with version ${version}` });
    const replace = async (): Promise<string | undefined> => {
      const messages = await host.restartDaemon();
      return (await host.isDaemonCurrent()) ? undefined : messages;
    };
    await worker.retry(replace, RECOVERY_MS, RETRY_MS);
  }

  private async beginAttempt(): Promise<void> {
    const { worker, host } = this;
    // With haresources the node takes over from a peer that fails while a step is published.
    if (Object.values(ownersIn(await worker.status())).includes(host.node)) await this.vacate();
    await this.save({ ...this.notes, begun: this.attempt, bootId: await host.bootId() });
  }

  private get attempt(): string {
    return `${this.worker.job.step} ${this.worker.job.round}`;
  }

  private async save(notes: Notes): Promise<void> {
    this.notes = notes;
    await writeStored(this.host.store, NOTES, notes);
  }
}
