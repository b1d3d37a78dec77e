// Talks to the command socket of an HAProxy's worker or master.
import { once } from "node:events";
import { constants, open } from "node:fs/promises";
import { connect, type Socket } from "node:net";

const MAX_ANSWER_CHARACTERS = 4_194_304;
/** Names a file without opening it. */
const O_PATH = 0o10000000;

/** Follows no link, because the directory of the socket may belong to HAProxy's account, as /run/haproxy does. */
export async function connected(path: string, signal: AbortSignal): Promise<Socket> {
  const file = await open(path, O_PATH | constants.O_NOFOLLOW);
  try {
    if (!(await file.stat()).isSocket()) throw new Error(`${path} is not a socket; restart HAProxy`);
    // With a signal that is already aborted, Node.js reports an error and connects all the same.
    signal.throwIfAborted();
    const socket = connect({ path: `/proc/self/fd/${file.fd}`, signal }).on("error", () => undefined);
    await once(socket, "connect");
    return socket;
  } finally {
    await file.close();
  }
}

export async function answerTo(command: string, path: string, signal: AbortSignal): Promise<string> {
  const socket = await connected(path, signal);
  socket.end(`${command}\n`);
  let answer = "";
  for await (const chunk of socket) if ((answer += String(chunk)).length > MAX_ANSWER_CHARACTERS) break;
  return answer;
}

export async function frontendsAt(path: string, signal: AbortSignal): Promise<readonly string[]> {
  const table = await answerTo("show stat -1 1 -1", path, signal);
  return table.split("\n").flatMap((line) => /^([\w.:-]+),FRONTEND,/.exec(line)?.[1] ?? []);
}
