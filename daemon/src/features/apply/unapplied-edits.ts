// Names a systole.yaml with edits that were not applied in the status. A daemon that has ignored edited quorum settings at its start replaces itself
// when the files of all nodes have them.
import { createHash } from "node:crypto";
import { watch } from "node:fs";
import { basename, join } from "node:path";
import * as v from "valibot";
import { orUndefined } from "../../kit/or-undefined.js";
import { pause } from "../../kit/until-interrupted.js";
import type { DaemonContext, DaemonTask, Service } from "../../node/peers/service.js";
import { ownFile } from "../../node/reconfigure/check-own-files.js";
import { quorumIn } from "../../node/reconfigure/edit-systole-yaml.js";
import { agreedPath } from "../../node/reconfigure/lineage.js";
import { degraded } from "../../node/status/alerts.js";

const ASK_EVERY_MS = 3000;

const ADVICE = {
  shared: "`systole plan` on that node shows them, and `systole apply` applies them",
  quorum:
    "they change the quorum: undo them, or make them on every node and run `systole restart-daemon` on each",
} as const;

/** Answers with a hash, because the settings may hold the secret of a witness. */
export const writtenQuorumService: Service = {
  input: v.unknown(),
  forReaders: () => false,
  answer: (_input, context) =>
    createHash("sha256")
      .update(JSON.stringify(quorumIn(ownFile(context).text)))
      .digest("hex"),
};

export function watchEdits(context: DaemonContext): DaemonTask {
  const { handle, requests, directories, model } = context;
  const path = join(directories.ha, "systole.yaml");
  const stopping = new AbortController();
  let edits: keyof typeof ADVICE | undefined;
  const look = async (): Promise<void> => {
    edits = await requests.shared?.unapplied().catch(() => undefined);
  };
  handle.problemSources.add(() =>
    edits === undefined
      ? []
      : [
          degraded(
            "configuration-not-applied",
            [model().self],
            `${path} has edits that were not applied`,
            ADVICE[edits],
          ),
        ],
  );
  // Each change of the shared configuration writes systole.yaml.agreed.
  const changed = (_kind: string, name: string | null): void => {
    if (name === basename(path) || name === basename(agreedPath(path))) void look();
  };
  orUndefined(() =>
    watch(directories.ha, { persistent: false, signal: stopping.signal }, changed).on(
      "error",
      () => undefined,
    ),
  );
  void look()
    .then(() => adoptQuorum(context, () => edits === "quorum", stopping.signal))
    .catch((error: unknown) =>
      context.log.error("daemon.service.failed", { service: "apply", reason: String(error) }),
    );
  return { reconfigured: () => void look(), stop: () => stopping.abort() };
}

async function adoptQuorum(
  { call, model, requests }: DaemonContext,
  isIgnored: () => boolean,
  signal: AbortSignal,
): Promise<void> {
  while (isIgnored() && !signal.aborted) {
    const answers = await Promise.all(
      model().nodes.map((node) => call(node, "written-quorum", {}, { signal })),
    );
    const hashes = new Set(answers.map((answer) => answer.ok && answer.value));
    if (hashes.size === 1 && !hashes.has(false) && (await requests.restart()).ok) return;
    await pause(ASK_EVERY_MS, signal);
  }
}
