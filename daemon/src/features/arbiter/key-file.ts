// The file with the key of the calls to an arbiter: its name, and the task that deletes it on each node when the arbiter has left the cluster.
import { join } from "node:path";
import { errorText } from "@systole/core/errors";
import type { DaemonContext } from "../../node/peers/service.js";
import type { DaemonTask } from "../../node/peers/lazy-providers.js";

export interface Identity {
  readonly name: string;
  readonly publicKey: string;
}

/** Another arbiter has another file, so that no node keeps the key of a former one. */
export function keyFileOf({ name, publicKey }: Identity): string {
  return `${name}-${Buffer.from(publicKey, "base64").toString("hex", 0, 4)}.key`;
}

/** A file to which an operator has given another name stays. */
export function deleteFormerKeys(
  first: Identity,
  { machine, model, directories, log }: DaemonContext,
): DaemonTask {
  let file: string | undefined = keyFileOf(first);
  const reconfigured = (): void => {
    const [former, { arbiter }] = [file, model()];
    file = arbiter && keyFileOf(arbiter);
    if (former === undefined || former === file) return;
    machine.files
      .remove(join(directories.ha, former))
      .catch((error: unknown) =>
        log.error("daemon.service.failed", { service: "arbiter", reason: errorText(error) }),
      );
  };
  return { reconfigured, stop: () => undefined };
}
