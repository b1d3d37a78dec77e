// The service `page` of the daemon. It answers the questions of `systole web` that need the engine, or files that only root may read.
import { createHash } from "node:crypto";
import { RECOVERY_DEFAULTS, type ClusterModel } from "@systole/core";
import {
  EXIT_CODES,
  inOrder,
  nameOfCluster,
  oncePerDaemon,
  pause,
  policyRequest,
  stepOf,
  switchoverCosts,
} from "@systole/daemon/internal/host";
import {
  type ClusterHandle,
  MAX_BODY_BYTES,
  runSystole,
  type Service,
  type ServiceContext,
} from "@systole/daemon/internal";
import { pacemakerAgents } from "./pacemaker-metrics.js";
import { UiQuestion, SIMULATION_MS, type Action, type Preview, type Settings } from "./ui-questions.js";

const SIMULATION_HEAP_MB = 512;
/** After a plan, the next one waits this many times as long as it took, so that readers cannot keep the daemon busy. */
const PLAN_REST_FACTOR = 10;

const loadOf = oncePerDaemon(() => ({ nextPlanAtMs: 0, isSimulating: false }));

export const uiService: Service<UiQuestion> = {
  input: UiQuestion,
  forReaders: () => true,
  answer(question, context) {
    switch (question.kind) {
      case "settings":
        return {
          ...settingsOf(context.model()),
          ...identityOf(context),
          agents: pacemakerAgents(context.model()),
        } satisfies Settings;
      case "upkeep":
        return import("./ui-upkeep.js").then(({ upkeepOf }) => upkeepOf(context));
      case "plan":
        return previewInTurn(question.action, context);
      case "what-if":
        return simulate(
          question.steps.map(({ deed, of }) => `--${deed}=${of}`),
          context,
        );
    }
  },
};

type Identity = Pick<Settings, "cluster" | "peers">;

function identityOf({ handle, model }: ServiceContext): Identity {
  const { self, nodes, plugins } = model();
  const { media = [] } = (plugins.find(({ use }) => use === "transport-udp")?.with ?? {}) as {
    media?: readonly { node?: string; address?: string }[];
  };
  const addressOf = (name: string): string | undefined => media.find(({ node }) => node === name)?.address;
  const peers = nodes.flatMap((name) => (name === self ? [] : { name, address: addressOf(name) }));
  return { cluster: nameOfCluster(handle.status()), peers };
}

function settingsOf({
  nodes,
  groups,
  placement,
  failback,
  timings,
  providers,
}: ClusterModel): Omit<Settings, keyof Identity> {
  const { keepaliveMs, warnMs, deadMs } = timings;
  const quorums = providers.quorums ?? [];
  const shared = JSON.stringify([
    nodes.toSorted(),
    groups,
    placement,
    failback,
    keepaliveMs,
    deadMs,
    quorums,
  ]);
  const thresholds = groups
    .flatMap(({ resources }) => resources)
    .map(
      ({ name, rules }) => [name, rules?.migrationThreshold ?? RECOVERY_DEFAULTS.migrationThreshold] as const,
    );
  const digest = createHash("sha256").update(shared).digest("hex").slice(0, 12);
  return {
    digest,
    keepaliveMs,
    warnMs,
    deadMs,
    quorums,
    migrationThresholds: Object.fromEntries(thresholds),
  };
}

async function previewInTurn(
  action: Action,
  { machine, handle, signal, parts }: ServiceContext,
): Promise<Preview> {
  const load = loadOf({ parts });
  for (
    let waitMs = load.nextPlanAtMs - machine.clock.nowMs();
    waitMs > 0;
    waitMs = load.nextPlanAtMs - machine.clock.nowMs()
  ) {
    await pause(machine.clock, waitMs, signal);
    signal.throwIfAborted();
  }
  const beganMs = machine.clock.nowMs();
  const preview = previewOf(action, handle);
  load.nextPlanAtMs = machine.clock.nowMs() + PLAN_REST_FACTOR * (machine.clock.nowMs() - beganMs);
  return preview;
}

function previewOf(action: Action, handle: ClusterHandle): Preview {
  const status = handle.status();
  const request = policyRequest(action, status);
  const plan = "refused" in request ? request : handle.planRequest(request);
  if (plan === undefined || "refused" in plan) return plan ?? {};
  const steps = inOrder(plan.actions).map(stepOf);
  const stopped = new Set(steps.flatMap(({ kind, group }) => (kind === "stop" ? (group ?? []) : [])));
  const unserved = [...stopped].filter((name) => {
    const count = (kind: string): number =>
      steps.filter((step) => step.group === name && step.kind === kind).length;
    const running = status.policy.groups.filter(
      ({ key, copyOf = key, state }) => copyOf === name && state === "started",
    );
    return count("start") === 0 && count("stop") >= running.length;
  });
  const costs = (status.replication ?? []).flatMap((one) => {
    const successors = steps.flatMap(({ kind, group, node }) =>
      kind === "promote" && group === one.group ? (node ?? []) : [],
    );
    return switchoverCosts(one, successors).map(({ effect }) => effect);
  });
  return { steps, unserved, ...(costs.length > 0 && { costs }) };
}

/** Runs `systole simulate` in a process of its own, with the lowest priority. */
async function simulate(
  faults: readonly string[],
  { machine, directories, model, signal, parts }: ServiceContext,
): Promise<unknown> {
  const load = loadOf({ parts });
  if (load.isSimulating) throw new Error("another simulation runs on this node; try again when it has ended");
  load.isSimulating = true;
  // The daemon itself may have been started with --insecure, and a simulation sends no frames.
  const options = [
    "--json",
    "--insecure",
    `--ha-dir=${directories.ha}`,
    `--run-dir=${directories.run}`,
    `--node=${model().self}`,
    ...faults,
  ];
  const node = [
    "nice",
    "-n",
    "39",
    machine.installation.runtime.path,
    `--max-old-space-size=${SIMULATION_HEAP_MB}`,
  ];
  const limits = { node, timeoutMs: SIMULATION_MS, maxOutputBytes: MAX_BODY_BYTES, signal };
  const { exitCode, document, stderr, timedOut } = await runSystole(
    machine,
    ["simulate", ...options],
    limits,
  ).finally(() => (load.isSimulating = false));
  if (timedOut)
    throw new Error(
      `the simulation needs more than ${SIMULATION_MS / 1000} s; run the command in a terminal`,
    );
  if (exitCode === EXIT_CODES.usage) throw new Error(stderr.replace(/^systole: /, "").trim());
  if (document !== undefined) return document;
  // Other errors are not passed on, because they quote lines of the configuration, which may be secret.
  throw new Error(
    exitCode === EXIT_CODES.notConfigured
      ? "the configuration files have errors; `systole check` shows them"
      : "the simulation has failed; run the command in a terminal to see why",
  );
}
