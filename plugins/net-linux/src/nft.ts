// Talks to nftables: single calls of the program `nft`, a session with it that owns tables, and a watch for deleted tables.
import { type ProgramResult, runProgram, startSession } from "./programs.js";
import { type Libc, NETLINK_NETFILTER, subscribeToNetlink } from "./libc.js";
import { decodeMessages } from "./netlink-messages.js";
import { addressFailed, Errno } from "./network-errors.js";

/** Makes one transaction. A trial asks the kernel too, and changes nothing. Throws `ADDRESS_FAILED`. */
export async function changeRules(
  doing: string,
  rules: string,
  kind: "change" | "trial" = "change",
): Promise<void> {
  const { exitCode, errorText } = await runNft([...(kind === "trial" ? ["-c"] : []), "-f", "-"], rules);
  // After the first line, nft prints the rules.
  if (exitCode !== 0) throw addressFailed(doing, `nft refuses the rules: ${errorText.split("; ")[0]}`);
}

/** The output of `nft list`. Empty if there is no such thing, or no `nft`. */
export async function listRules(...what: readonly string[]): Promise<string> {
  const result = await runNft(["list", ...what]).catch(() => undefined);
  return result?.exitCode === 0 ? result.stdout : "";
}

async function runNft(args: readonly string[], rules = ""): Promise<ProgramResult> {
  return await runProgram("nft", args, rules).catch((cause: unknown) => {
    throw addressFailed(
      "use nftables",
      "the program nft is not installed; install the package nftables",
      cause,
    );
  });
}

const ANSWER_WITHIN_MS = 5000;
/** No command of nft. The session confirms nothing, but it quotes this word in an error when it is done with the line before. */
const MARK = "end_of_transaction";

/**
 * A running `nft --interactive`. Tables that it makes with the flag `owner` (Linux 5.12) are left alone by `flush ruleset`, and go when it ends. It ends
 * with this process, because its input ends.
 */
export class NftSession {
  readonly #child = startSession("nft", ["--interactive"]);
  readonly #ended: Promise<void>;
  #output = "";
  #onOutput = (): void => undefined;

  constructor() {
    this.#ended = new Promise((resolve) =>
      this.#child.once("error", () => resolve()).once("close", () => resolve()),
    );
    this.#child.stdin.on("error", () => undefined);
    this.#child.stderr.setEncoding("utf8").on("data", (piece: string) => {
      this.#output += piece;
      this.#onOutput();
    });
  }

  /** Makes one transaction, and resolves to whether it succeeded. One call at a time. */
  async change(rules: string): Promise<boolean> {
    let timer: NodeJS.Timeout | undefined;
    this.#output = "";
    const answered = new Promise<void>((resolve) => {
      timer = setTimeout(resolve, ANSWER_WITHIN_MS);
      this.#onOutput = () => void (this.#output.includes(MARK) && resolve());
    });
    this.#child.stdin.write(`${rules.replaceAll("\n", " ")}\n${MARK}\n`);
    await Promise.race([answered, this.#ended]);
    clearTimeout(timer);
    return this.#output.includes(MARK) && this.#output.match(/Error: /gu)?.length === 1;
  }

  /** Resolves when its tables are gone. */
  async close(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#ended;
  }
}

/** The bit of NFNLGRP_NFTABLES, and the type of NFT_MSG_DELTABLE. */
const NFTABLES_GROUP = 1 << 6;
const TABLE_DELETED = 0x0a02;
const BUFFER_BYTES = 65_536;
const MAX_DATAGRAMS_AT_ONCE = 256;
const POLL_MS = 500;

/** Calls `listener` when a table may have been deleted. Returns a function that ends this. */
export function watchTables(libc: Libc, listener: () => void): () => void {
  const fd = subscribeToNetlink(libc, NETLINK_NETFILTER, NFTABLES_GROUP);
  if (fd < 0) return pollTables(listener);
  const buffer = Buffer.alloc(BUFFER_BYTES);
  const stopPolling = libc.whenReadable(fd, () => {
    let mayBeDeleted = false;
    for (let datagrams = 0; datagrams < MAX_DATAGRAMS_AT_ONCE; datagrams += 1) {
      const received = libc.receive(fd, buffer);
      // A large firewall causes more events than the socket holds.
      if (received === -Errno.ENOBUFS) mayBeDeleted = true;
      else if (received <= 0) break;
      else
        mayBeDeleted ||= decodeMessages(buffer.subarray(0, received)).some(
          ({ type }) => type === TABLE_DELETED,
        );
    }
    if (mayBeDeleted) listener();
  });
  return () => {
    stopPolling();
    libc.close(fd);
  };
}

/** As `watchTables`, for a process that may not subscribe to the events of netfilter. */
function pollTables(listener: () => void): () => void {
  const timer = setInterval(listener, POLL_MS);
  return () => clearInterval(timer);
}
