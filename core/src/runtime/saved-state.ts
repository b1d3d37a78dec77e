// The state that a node keeps on its disk: the state of its engine and of fencing, its generation and its uuid.
import { SystoleError, type Clock, type Logger, type Store, parsedJson } from "../ports/index.js";

/** Interval at which a failed write is repeated, because a full disk may have space again. */
const WRITE_AGAIN_MS = 10_000;

/** Names of the values in the store. */
type StateName = "policy" | "nodes" | "fencing";

/** Version of all these formats. */
const VERSION = 1;

/** Throws `STORE_FAILED` for a state that this version cannot read. The file is not changed, and the node does not start. */
export async function readState(store: Store, name: StateName): Promise<unknown> {
  const bytes = await store.read(name);
  if (bytes === undefined) return undefined;
  const state = parsedJson(new TextDecoder().decode(bytes));
  if (typeof state !== "object" || state === null)
    throw unreadable(name, "is damaged", "restore it if you have a copy");
  if ("version" in state && typeof state.version === "number" && state.version > VERSION)
    throw unreadable(name, "was written by a later version of Systole", "install that version again");
  return state;
}

function unreadable(name: StateName, why: string, remedy: string): SystoleError {
  const words =
    `the file ${name} in the state directory (/var/lib/systole, or what --state-dir says) ${why}, and is left as it is: ${remedy}. ` +
    `To go on without it, move ${name} and ${name}.prev away; docs/reference/errors.md says under STORE_FAILED what that means`;
  return new SystoleError("STORE_FAILED", words, { details: { name } });
}

/**
 * Writes a state in the background, one at a time. Of several states that are saved meanwhile, only the last one is written. Failed writes are
 * repeated.
 */
export class StateWriter {
  private waiting: { readonly state: unknown; readonly onSaved: (() => void) | undefined } | undefined;
  private writing: Promise<void> | undefined;
  private cancelRetry = (): void => undefined;

  constructor(
    private readonly store: Store,
    private readonly name: StateName,
    private readonly log: Logger,
    private readonly clock: Clock,
  ) {}

  /** `onSaved` is called when this state is durable, and not if a later one takes its place. */
  save(state: unknown, onSaved?: () => void): void {
    this.waiting = { state, onSaved };
    this.writing ??= this.drain();
  }

  /** Resolves when the last state was written, or has failed and was logged. Nothing is repeated after that. */
  async settled(): Promise<void> {
    await this.writing;
    this.cancelRetry();
  }

  private async drain(): Promise<void> {
    while (this.waiting !== undefined) {
      const { state, onSaved } = this.waiting;
      this.waiting = undefined;
      this.cancelRetry();
      try {
        await this.store.write(this.name, new TextEncoder().encode(JSON.stringify(state)));
      } catch (error) {
        this.log.error("state.write-failed", { name: this.name, reason: String(error) });
        this.cancelRetry = this.clock.wakeAt(this.clock.nowMs() + WRITE_AGAIN_MS, () => {
          this.save(state, onSaved);
        });
        continue;
      }
      onSaved?.();
    }
    this.writing = undefined;
  }
}

export interface Identity {
  /** Grows with every start of the node. */
  readonly generation: number;
  /** 16 bytes; never changes. */
  readonly uuid: Uint8Array;
}

const UUID_BYTES = 16;

/**
 * Reads the identity, and saves the next generation before it is used. A lost generation is replaced by the wall clock in seconds, which is higher
 * than any that was counted up from an earlier one. With `uuidFromName`, the uuid is derived from that name and not saved. `continued`: the generation
 * of the daemon that this one follows, which stays the same.
 */
export async function nextIdentity(
  store: Store,
  wallMs: number,
  randomBytes: (count: number) => Uint8Array,
  uuidFromName?: string,
  continued?: number,
): Promise<Identity> {
  const stored = readNumber(await store.read("generation"));
  const generation = continued ?? Math.max(stored + 1, Math.floor(wallMs / 1000));
  // A node with a full disk must start too. While the clock is ahead of the stored number, the next daemon does not need this one.
  const isDispensable = stored > 0 && generation > stored + 1;
  if (continued === undefined)
    await store.write("generation", text(`${generation}\n`)).catch((error: unknown) => {
      if (!isDispensable) throw error;
    });
  if (uuidFromName !== undefined) return { generation, uuid: uuidOfName(uuidFromName) };
  const known = await store.read("uuid");
  if (known?.length === UUID_BYTES) return { generation, uuid: known };
  const uuid = randomBytes(UUID_BYTES);
  await store.write("uuid", uuid);
  return { generation, uuid };
}

/** Derives 16 bytes from a name with FNV-1a, the same on every machine. */
export function uuidOfName(name: string): Uint8Array {
  const uuid = new Uint8Array(UUID_BYTES);
  let hash = 0x811c9dc5;
  for (let index = 0; index < UUID_BYTES; index += 1) {
    for (const byte of text(`${name}/${index}`)) hash = Math.imul(hash ^ byte, 0x01000193) >>> 0;
    uuid[index] = (hash >>> 11) & 0xff;
  }
  return uuid;
}

function readNumber(bytes: Uint8Array | undefined): number {
  if (bytes === undefined) return 0;
  const digits = new TextDecoder().decode(bytes).trim();
  return /^[0-9]{1,15}$/.test(digits) ? Number(digits) : 0;
}

function text(value: string): Uint8Array {
  return new TextEncoder().encode(value);
}
