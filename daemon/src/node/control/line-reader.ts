// Splits the bytes of a socket into lines of a bounded length.

/** `line` is called for each complete line, without its newline; `tooLong` at most once, after which no more lines come. */
interface LineListener {
  line(text: string): void;
  tooLong(): void;
}

export class LineReader {
  private pieces: Buffer[] = [];
  private waitingBytes = 0;
  private isOver = false;
  private readonly maxBytes: number;
  private readonly listener: LineListener;

  constructor(maxBytes: number, listener: LineListener) {
    this.maxBytes = maxBytes;
    this.listener = listener;
  }

  push(bytes: Buffer): void {
    let start = 0;
    while (!this.isOver) {
      const end = bytes.indexOf(0x0a, start);
      const piece = bytes.subarray(start, end < 0 ? undefined : end);
      this.waitingBytes += piece.length;
      if (this.waitingBytes > this.maxBytes) {
        this.stop();
        this.listener.tooLong();
        return;
      }
      this.pieces.push(piece);
      if (end < 0) return;
      start = end + 1;
      const line = Buffer.concat(this.pieces).toString("utf8");
      this.pieces = [];
      this.waitingBytes = 0;
      this.listener.line(line);
    }
  }

  /** Drops buffered bytes, and delivers no more lines. */
  stop(): void {
    this.isOver = true;
    this.pieces = [];
  }
}
