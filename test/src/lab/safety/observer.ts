// Runs on a node beside the daemon and reports when the node has the cluster's address, and when it answers there: the address is on an
// interface with a carrier, and nginx serves a page at it. It sends its requests on the node itself, so that the network to the users plays
// no part. It prints one line of JSON for each change, and ends when its standard input closes.
// Usage: node observer.js ADDRESS LOOK_EVERY_MS ASK_EVERY_MS
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { networkInterfaces } from "node:os";
import { argv, stdin, stdout } from "node:process";
import { Silence } from "../../lab-kit/silence.js";
import { monotonicMs } from "../../lab-kit/wait.js";
import type { Sight } from "./owner-log.js";

const ASK_TIMEOUT_MS = 250;
/** A look that is late by more than this is reported: changes may have been missed. */
const BLIND_MS = 50;

const address = argv[2] ?? "10.10.180.220";
const lookEveryMs = Number(argv[3] ?? 5);
const askEveryMs = Number(argv[4] ?? 25);

let seen: Pick<Sight, "configured" | "answers"> | undefined;
let served = false;
let asking = false;
let askDueMs = 0;
let lookedMs = monotonicMs();

const silence = new Silence(address);

/** True when the kernel has the address and answers for it, whatever the state of the interface. */
function isConfigured(): boolean {
  if (silence.isSilent) return false;
  return readFileSync("/proc/self/net/fib_trie", "latin1").includes(`|-- ${address}\n`);
}

/** Node.js lists only interfaces that are up and have a carrier. */
function isReachable(): boolean {
  return Object.values(networkInterfaces()).some((one) => one?.some((held) => held.address === address));
}

function ask(): void {
  asking = true;
  let answer = "";
  const socket = connect({ host: address, port: 80, noDelay: true });
  const timer = setTimeout(() => socket.destroy(), ASK_TIMEOUT_MS);
  socket.setEncoding("latin1");
  socket.on("connect", () => socket.write(`GET / HTTP/1.0\r\nHost: ${address}\r\n\r\n`));
  socket.on("data", (text: string) => {
    answer = (answer + text).slice(0, 512);
  });
  socket.on("error", () => undefined); // `close` follows, and counts as no answer.
  socket.on("close", () => {
    clearTimeout(timer);
    asking = false;
    served = /^HTTP\/1\.[01] 200 /.test(answer);
    look();
  });
}

function look(): void {
  const nowMs = monotonicMs();
  const configured = isConfigured();
  const reachable = configured && isReachable();
  if (!reachable) served = false;
  if (reachable && !asking && nowMs >= askDueMs) {
    askDueMs = nowMs + askEveryMs;
    ask();
  }
  const now = { configured, answers: reachable && served };
  const isSame = seen?.configured === now.configured && seen.answers === now.answers;
  const hasLost = (seen?.configured === true && !configured) || (seen?.answers === true && !now.answers);
  const blindMs = nowMs - lookedMs - lookEveryMs;
  const isBlind = blindMs >= BLIND_MS;
  // An address that is gone counts until the last look that saw it, so that a slightly late look does not show a second owner.
  const atMs = hasLost && !isBlind ? lookedMs : nowMs;
  lookedMs = nowMs;
  seen = now;
  if (isSame && !isBlind) return;
  const line: Sight = { atMs, ...now, ...(isBlind && { blindMs }) };
  stdout.write(`${JSON.stringify(line)}\n`);
}

stdin.resume();
stdin.on("end", () => {
  silence.close();
  process.exit(0);
});
setInterval(look, lookEveryMs);
look();
