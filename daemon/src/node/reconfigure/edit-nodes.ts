// `systole node add` and `systole node delete` on a running cluster: changes the cluster and the systole.yaml that all nodes agree on.
import { textField, textMessage, type Logger, type NodeRequest } from "@systole/core/ports";
import { errorsAmong, sentenceOf } from "../config/problem.js";
import type { Answer, ClusterHandle, NodeEdit } from "../control/cluster-handle.js";
import { type Agreement, unheardNodes } from "./agree-on-configuration.js";
import type { ListedNodes } from "./edit-systole-yaml.js";
import type { RunningConfiguration } from "./running-configuration.js";

interface NodeEditsInit {
  readonly handle: ClusterHandle;
  readonly configuration: RunningConfiguration;
  readonly agreement: Agreement;
  readonly log: Logger;
  readonly newcomer: { write(): Promise<void> };
}

/** The message that asks a daemon to stop its groups and end. */
const STOP_WORD = "systole_stop";
const LOOK_EVERY_MS = 200;

export class NodeEdits {
  constructor(private readonly init: NodeEditsInit) {
    init.handle.access.watch((happening) => {
      if (happening.kind !== "message.heard" || textField(happening.message, "t") !== STOP_WORD) return;
      void this.retire(happening.from);
    });
  }

  async edit(
    { edit, addresses = {}, stop = false, isShared = false }: NodeEdit,
    signal: AbortSignal,
  ): Promise<Answer> {
    if (edit.kind === "weight" || edit.kind === "site") return this.tell(edit);
    const names = [...new Set(edit.nodes.map((name) => name.toLowerCase()))];
    await this.init.configuration.settled();
    const before = this.listed();
    const answer = await (edit.kind === "add"
      ? this.add(names, addresses, isShared, signal)
      : this.delete(names, stop, signal));
    return { ...answer, changed: this.listed() !== before };
  }

  /** The nodes, and where frames are sent. */
  private listed(): string {
    const { handle, configuration } = this.init;
    const { nodes, providers } = configuration.model;
    return JSON.stringify([handle.status().nodes.map(({ name }) => name), nodes, providers.transports]);
  }

  /** With sealed frames the peers cannot tell this node later that it was deleted, because they no longer accept its key. */
  private async retire(by: string): Promise<void> {
    const { handle, log, newcomer } = this.init;
    const advice = "this node was deleted from the cluster; to add it again, run `systole invite` on a node";
    log.warn("daemon.deleted", { by, advice });
    if (handle.status().keys !== undefined)
      await newcomer
        .write()
        .catch((error: unknown) => log.error("state.write-failed", { name: "newcomer", error }));
    await handle.stop();
  }

  /** Changes the list of nodes here. The peers are told, and do not confirm it. */
  private async tell(edit: NodeRequest): Promise<Answer> {
    const { handle } = this.init;
    const status = handle.status();
    const members = status.nodes.filter(({ kind }) => kind === "normal").map(({ name }) => name);
    const absent = unheardNodes(
      status,
      members.filter((name) => !("nodes" in edit && edit.nodes.includes(name))),
    );
    const answer = await handle.editNodes(edit);
    if (!answer.ok || absent.length === 0) return answer;
    return { ok: true, reason: `${answer.reason}, except ${absent.join(", ")} (not heard)` };
  }

  private async add(
    names: readonly string[],
    addresses: NonNullable<NodeEdit["addresses"]>,
    isShared: boolean,
    signal: AbortSignal,
  ): Promise<Answer> {
    const { agreement, configuration } = this.init;
    if (!agreement.isWhole && !isShared)
      return withAdvice(
        await this.tell({ kind: "add", nodes: names }),
        "also add it to the configuration files of every node",
      );
    const add = Object.fromEntries(names.map((name) => [name, addresses[name] ?? []]));
    const next = `copy ${configuration.path} and the key to the new node, start its daemon, and see in \`systole status\` whether it joins`;
    return withAdvice(await this.agreeOn({ add }, signal), next);
  }

  private async delete(names: readonly string[], stop: boolean, signal: AbortSignal): Promise<Answer> {
    const refusal = (await this.whyNeeded(names)) ?? (stop ? await this.stopped(names, signal) : undefined);
    if (refusal !== undefined) return { ok: false, reason: refusal };
    const answer = await this.tell({ kind: "delete", nodes: names });
    if (!answer.ok || !this.init.agreement.isWhole)
      return withAdvice(answer, "also delete it from the configuration files of every node");
    if (!names.some((name) => this.init.configuration.model.nodes.includes(name))) return answer;
    const agreed = await this.agreeOn({ delete: names }, signal);
    if (agreed.ok) return agreed;
    return {
      ok: false,
      reason: `${names.join(", ")}: deleted, but still in systole.yaml: ${agreed.reason}`,
    };
  }

  private async agreeOn(nodes: ListedNodes, signal: AbortSignal): Promise<Answer> {
    const { configuration, agreement } = this.init;
    const examined = await configuration.consider(undefined, { nodes });
    const lacking = errorsAmong(examined.problems).find(({ code }) => code === "medium.incomplete");
    if (lacking === undefined) return agreement.apply(examined, signal);
    const [name = "NODE"] = Object.keys(nodes.add ?? {});
    return {
      ok: false,
      reason: `unicast needs the address of ${name}; run \`systole node add ${name}=ADDRESS\` (${sentenceOf(lacking)})`,
    };
  }

  /** Why the shared configuration could not do without these nodes. Asked before they are stopped. */
  private async whyNeeded(names: readonly string[]): Promise<string | undefined> {
    const { agreement, configuration } = this.init;
    if (!agreement.isWhole || names.includes(configuration.model.self)) return undefined;
    const { change, problems } = await configuration.consider(undefined, { nodes: { delete: names } });
    const errors = change?.needsRestart ?? errorsAmong(problems);
    return errors.length === 0 ? undefined : `nothing was changed: ${errors.map(sentenceOf).join("; ")}`;
  }

  /** Returns why the nodes cannot be deleted; undefined: each of them has stopped. */
  private async stopped(names: readonly string[], signal: AbortSignal): Promise<string | undefined> {
    const { handle } = this.init;
    const { self, nodes } = handle.status();
    if (names.includes(self)) return `${self} is this node; run the command on another node`;
    const peers = nodes.filter(({ kind, name }) => kind === "normal" && name !== self);
    const absent = peers.find(
      ({ name, state }) => !names.includes(name) && state !== "up" && state !== "active",
    );
    if (absent !== undefined)
      return `${absent.name} does not run, so it would not learn of the change; start it, or delete it too`;
    const running = (): readonly string[] => {
      const living = handle.status().nodes.filter(({ state }) => state === "up" || state === "active");
      return names.filter((name) => living.some((node) => node.name === name));
    };
    for (const name of running()) handle.access.send(textMessage({ t: STOP_WORD }), name);
    while (running().length > 0) {
      if (signal.aborted)
        return `${running().join(", ")} has not stopped in time; stop its daemon, and run the command again`;
      await new Promise((resolve) => setTimeout(resolve, LOOK_EVERY_MS));
    }
    return undefined;
  }
}

function withAdvice(answer: Answer, advice: string): Answer {
  return answer.ok ? { ok: true, reason: `${answer.reason}; ${advice}` } : answer;
}
