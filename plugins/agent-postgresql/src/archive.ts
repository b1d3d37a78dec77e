// Archives what a former primary had not yet. As a standby its server does not, and the new primary takes those segments for archived.
import { join } from "node:path";
import { timeLimit, waitFor } from "@systole/sdk";
import { environmentOf } from "./debian.js";
import type { Installation } from "./installation.js";
import { configured } from "./settings.js";

/** How long a rewind or copy waits for the archive. */
const FLUSH_MS = 60_000;

export class Archive {
  private flushing: Promise<void> | undefined;

  constructor(private readonly here: Installation) {}

  /** Never rejects. A segment that cannot be archived is tried again at the next call. */
  async flush(signal: AbortSignal): Promise<void> {
    this.flushing ??= this.archiveAll(timeLimit(FLUSH_MS))
      .catch(() => undefined)
      .finally(() => (this.flushing = undefined));
    await waitFor(this.flushing, { signal });
  }

  private async archiveAll(signal: AbortSignal): Promise<void> {
    const { here } = this;
    const { data } = here.paths;
    const waiting = (await here.account.readdir(join(data, "pg_wal/archive_status"))).flatMap(
      (name) => /^(.+)\.ready$/.exec(name)?.[1] ?? [],
    );
    if (waiting.length === 0 || (await configured(here, "archive_mode", signal)) !== "on") return;
    const [command, input] = [await configured(here, "archive_command", signal), await environmentOf(here)];
    for (const name of command === "" ? [] : waiting.toSorted()) {
      const filled = command.replaceAll(
        /%[pf%]/g,
        (mark) => ({ "%p": `pg_wal/${name}`, "%f": name })[mark] ?? "%",
      );
      const script = 'cd "$1" && (eval "$(cat)"; exec /bin/sh -c "$2") && mv "$3.ready" "$3.done"';
      await here.account.run(
        ["sh", "-c", script, "sh", data, filled, `pg_wal/archive_status/${name}`],
        signal,
        {
          input,
        },
      );
    }
  }
}
