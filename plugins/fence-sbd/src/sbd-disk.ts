// One disk in the format of SBD, in sectors of the disk's own size:
//
//   0        header: `SBD_SBD_`, version, number of slots, 2 bytes of padding; then, as big-endian numbers of 4 bytes, the sector size and the seconds of
//            watchdog, allocate, loop and msgwait
//   1 + 2n   slot n: 1 if it is in use, and the name of its node
//   2 + 2n   its mailbox: a command, and the name of the sender
import { addAbortListener } from "node:events";
import { type Access, type DirectIo, MOST_ACCESSES } from "./direct-io.js";

const MAGIC = "SBD_SBD_";
const VERSION = 2;
const LARGEST_SECTOR = 4096;
/** With the zero at its end. */
const NAME_BYTES = 64;

export const COMMANDS = ["empty", "test", "reset", "off", "exit", "crashdump"] as const;
export type Command = (typeof COMMANDS)[number];

export interface Letter {
  readonly command: Command;
  readonly from: string;
  /** Stands after the sender, where `sbd` does not look, and tells two messages of one sender apart. */
  readonly stamp: string;
}

export const NO_LETTER: Letter = { command: "empty", from: "", stamp: "" };

export interface Slot {
  readonly sectorBytes: number;
  readonly sector: number;
}

/** Methods throw an error whose message says what is wrong, without the path. */
export class SbdDisk {
  /** As the header had it last. */
  msgwaitMs = 0;
  private accesses = 0;

  constructor(
    readonly path: string,
    private readonly io: Pick<DirectIo, "access">,
  ) {}

  /** `allocates`: a node without a slot gets one. */
  async find(node: string, allocates: boolean, signal: AbortSignal): Promise<Slot> {
    const header = await this.read({ sectorBytes: LARGEST_SECTOR, sector: 0 }, 1, signal);
    if (header.toString("latin1", 0, MAGIC.length) !== MAGIC || header[8] !== VERSION)
      throw new Error("it is not a disk of SBD; check the path, or format it with `sbd -d DISK create`");
    const [count, sectorBytes] = [header.readUInt8(9), header.readUInt32BE(12)];
    if (count === 0 || sectorBytes < 512 || sectorBytes > LARGEST_SECTOR)
      throw new Error("its header is damaged");
    this.msgwaitMs = header.readUInt32BE(28) * 1000;
    const sectors = await this.read({ sectorBytes, sector: 1 }, 2 * count, signal);
    const slots = Array.from({ length: count }, (_, index) => {
      return {
        sectorBytes,
        sector: 1 + 2 * index,
        owner: ownerIn(sectors.subarray(2 * index * sectorBytes)),
      };
    });
    const own = slots.find(({ owner }) => owner === node);
    if (own !== undefined) return own;
    if (!allocates) throw new Error(`${node} has no slot there: its daemon has never run with this disk`);
    if (node.length >= NAME_BYTES)
      throw new Error(`a slot holds no name of more than ${NAME_BYTES - 1} characters`);
    // Nodes that start together begin at different slots. If two take the same, one of them notices at its next read.
    const first = Buffer.from(node).reduce((hash, byte) => (hash * 31 + byte) % count, 0);
    const free = [...slots.slice(first), ...slots].find(({ owner }) => owner === undefined);
    if (free === undefined) throw new Error("all its slots are in use; format it again");
    await this.post(free, NO_LETTER, signal);
    await this.write(free, `\x01${node}`, signal);
    return free;
  }

  /** Throws if the slot is no longer the node's. */
  async letterIn(slot: Slot, node: string, signal: AbortSignal): Promise<Letter> {
    const sectors = await this.read(slot, 2, signal);
    if (ownerIn(sectors) !== node) throw new Error(`the slot of ${node} was overwritten`);
    const mailbox = sectors.subarray(slot.sectorBytes);
    const command = COMMANDS[mailbox.readUInt8(0)] ?? "test";
    return { command, from: nameAt(mailbox, 1), stamp: nameAt(mailbox, 1 + NAME_BYTES) };
  }

  post(slot: Slot, { command, from, stamp }: Letter, signal: AbortSignal): Promise<void> {
    const sender = from.slice(0, NAME_BYTES - 1).padEnd(NAME_BYTES, "\0");
    const text = `${String.fromCharCode(COMMANDS.indexOf(command))}${sender}${stamp}`;
    return this.write({ ...slot, sector: slot.sector + 1 }, text, signal);
  }

  private read({ sectorBytes, sector }: Slot, count: number, signal: AbortSignal): Promise<Buffer> {
    return this.access({ position: sector * sectorBytes, length: count * sectorBytes }, signal);
  }

  private async write({ sectorBytes, sector }: Slot, text: string, signal: AbortSignal): Promise<void> {
    const bytes = Buffer.alloc(sectorBytes);
    bytes.write(text);
    await this.access({ position: sector * sectorBytes, length: sectorBytes, bytes }, signal);
  }

  private async access(access: Omit<Access, "path">, signal: AbortSignal): Promise<Buffer> {
    if (this.accesses >= MOST_ACCESSES) throw new Error("it hangs");
    if (signal.aborted) throw new Error("it does not answer");
    this.accesses += 1;
    const done = this.io.access({ ...access, path: this.path }).finally(() => (this.accesses -= 1));
    const bytes = await new Promise<Buffer>((resolve, reject) => {
      const listener = addAbortListener(signal, () => reject(new Error("it does not answer")));
      void done.then(resolve, reject).finally(() => listener[Symbol.dispose]());
    });
    if (bytes.length < access.length) throw new Error("it is too small for the format of SBD");
    return bytes;
  }
}

function ownerIn(slot: Buffer): string | undefined {
  return slot[0] === 0 ? undefined : nameAt(slot, 1);
}

/** `sbd` ignores the case of names. */
function nameAt(sector: Buffer, offset: number): string {
  const [name = ""] = sector.toString("latin1", offset, offset + NAME_BYTES).split("\0");
  return name.toLowerCase().replaceAll(/[^\x20-\x7e]/g, "?");
}
