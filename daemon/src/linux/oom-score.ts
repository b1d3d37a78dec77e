// Asks the kernel to spare the daemon when memory runs out, but not the programs that it starts. A program inherits the score, so the daemon has the
// ordinary one while it starts a program.
import { openSync, readFileSync, writeSync } from "node:fs";
import { orUndefined } from "../kit/or-undefined.js";

const FILE = "/proc/self/oom_score_adj";
/** Not -1000, so that a daemon that itself uses up the memory still ends. */
const SPARED = -900;

export class OomScore {
  /** Stays open, because descriptors may run out too. Undefined: the kernel does not permit a lower score, as in most containers. */
  private readonly descriptor: number | undefined;
  private readonly spared: number;
  private starts = 0;

  constructor(
    spared = SPARED,
    private readonly ordinary = 0,
  ) {
    // The unit may have asked for more.
    this.spared = Math.min(spared, orUndefined(() => Number(readFileSync(FILE, "latin1"))) ?? spared);
    this.descriptor = orUndefined(() => openSync(FILE, "r+"));
    if (!this.set(this.spared)) this.descriptor = undefined;
  }

  /** Runs `start` with the ordinary score. */
  async unspared<Program>(start: () => Promise<Program>): Promise<Program> {
    if ((this.starts += 1) === 1) this.set(this.ordinary);
    try {
      return await start();
    } finally {
      if ((this.starts -= 1) === 0) this.set(this.spared);
    }
  }

  unsparedSync<Program>(start: () => Program): Program {
    this.set(this.ordinary);
    try {
      return start();
    } finally {
      if (this.starts === 0) this.set(this.spared);
    }
  }

  private set(score: number): boolean {
    const { descriptor } = this;
    return descriptor !== undefined && orUndefined(() => writeSync(descriptor, String(score))) !== undefined;
  }
}
