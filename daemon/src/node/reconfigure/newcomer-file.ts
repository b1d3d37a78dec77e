// The file that marks a machine which its peers may not know: one that is joining, or was removed from its cluster. Such a node never takes its peers
// for dead. It serves nothing until it has heard all of them, and then deletes the file.
import { join } from "node:path";
import type { Files } from "@systole/core/files";
import { orUndefined } from "../../kit/or-undefined.js";

const WAITS =
  "This node serves nothing until it has reached all its peers. To let it start without them, delete this file.\n";
const STOPPED = "A peer has stopped this node in order to delete it.\n";
/** A stopped node does not know whether its deletion was committed. A voter cannot serve alone, so it starts as usual: its vote may be needed. */
const TEXTS = { outsider: WAITS, stopped: STOPPED + WAITS, "stopped voter": STOPPED } as const;
export type NewcomerKind = keyof typeof TEXTS;

export class NewcomerFile {
  readonly path: string;

  constructor(
    private readonly files: Files,
    private readonly stateDirectory: string,
  ) {
    this.path = join(stateDirectory, "newcomer");
  }

  exists(): boolean {
    return this.files.blocking.exists(this.path);
  }

  kind(): NewcomerKind | undefined {
    if (!this.exists()) return undefined;
    const text = orUndefined(() => this.files.blocking.text(this.path));
    return (["stopped", "stopped voter"] as const).find((kind) => TEXTS[kind] === text) ?? "outsider";
  }

  isInDoubt(): boolean {
    return (this.kind() ?? "outsider") !== "outsider";
  }

  awaitsPeers(): boolean {
    return this.exists() && this.kind() !== "stopped voter";
  }

  async write(kind: NewcomerKind = "outsider"): Promise<void> {
    await this.files.makeDirectory(this.stateDirectory);
    await this.files.replace(this.path, TEXTS[kind], { mode: 0o644 });
  }

  remove(): void {
    this.files.blocking.remove(this.path);
  }
}
