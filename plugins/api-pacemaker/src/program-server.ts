// A directory with a link to client/call for each program, and the socket on which their calls arrive.
//
// A message is its length in four bytes, then fields that are separated by zero bytes.
//
// | from   | fields                                          |                                    |
// |--------|-------------------------------------------------|------------------------------------|
// | client | program, resource, CIB_file, arguments          | the first message                  |
// | server | `read`, path                                    | the client answers with the text   |
// | server | `write`, path, text                             |                                    |
// | server | `exit`, exit code, standard output and error    | the last message                   |
import { once } from "node:events";
import { chmod, mkdir, rm, symlink } from "node:fs/promises";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Call, Outcome } from "./call.js";

const CLIENT = fileURLToPath(new URL("../client/call", import.meta.url));
const LENGTH_BYTES = 4;
const MAX_MESSAGE_BYTES = 8_388_608;
const MAX_CONNECTIONS = 256;

export interface ProgramServer {
  readonly directory: string;
  /** Ends all calls, and removes the directory. */
  close(): Promise<void>;
}

/** Only the user of this process can call the programs. Rejects when another server uses the directory. `answer` must not reject. */
export async function openProgramServer(
  directory: string,
  programs: readonly string[],
  answer: (call: Call) => Promise<Outcome>,
): Promise<ProgramServer> {
  const path = join(directory, "socket");
  if (await isListening(path)) throw new Error(`another daemon uses ${directory}`);
  await mkdir(directory, { recursive: true });
  await chmod(directory, 0o700);
  await Promise.all(["socket", ...programs].map((name) => rm(join(directory, name), { force: true })));
  await Promise.all(programs.map((name) => symlink(CLIENT, join(directory, name))));
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket.on("close", () => sockets.delete(socket)));
    serve(socket, answer).catch(() => socket.destroy());
  });
  server.maxConnections = MAX_CONNECTIONS;
  await once(server.listen(path), "listening");
  server.on("error", () => undefined);
  await chmod(path, 0o600);
  // Other users must find these programs too, and fail, rather than find those of Pacemaker.
  await chmod(directory, 0o755);
  return {
    directory,
    async close() {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
      await rm(directory, { recursive: true, force: true });
    },
  };
}

async function isListening(path: string): Promise<boolean> {
  const socket = connect(path);
  return once(socket, "connect")
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}

async function serve(socket: Socket, answer: (call: Call) => Promise<Outcome>): Promise<void> {
  const gone = new AbortController();
  socket.on("error", () => undefined).on("close", () => gone.abort());
  const messages = messagesOf(socket);
  const receive = async (): Promise<string> => {
    const { value } = await messages.next();
    if (value === undefined) throw new Error("the caller has gone");
    return value;
  };
  const send = (...fields: readonly string[]): void => {
    const body = Buffer.from(fields.join("\0"));
    const length = Buffer.alloc(LENGTH_BYTES);
    length.writeUInt32BE(body.length);
    socket.write(Buffer.concat([length, body]));
  };
  const [program = "", instance = "", cibFile = "", ...args] = (await receive()).split("\0");
  const { exitCode, stdout, stderr } = await answer({
    program,
    args,
    instance,
    cibFile,
    signal: gone.signal,
    read(path) {
      send("read", path);
      return receive();
    },
    write: (path, text) => send("write", path, text),
  });
  send("exit", String(exitCode), stdout, stderr);
  socket.end();
}

async function* messagesOf(socket: Socket): AsyncGenerator<string, undefined> {
  let bytes = Buffer.alloc(0);
  for await (const chunk of socket) {
    bytes = Buffer.concat([bytes, chunk as Buffer]);
    const length = bytes.length < LENGTH_BYTES ? 0 : bytes.readUInt32BE();
    if (length > MAX_MESSAGE_BYTES) throw new Error(`a message has more than ${MAX_MESSAGE_BYTES} bytes`);
    if (bytes.length < LENGTH_BYTES + length) continue;
    yield bytes.toString("utf8", LENGTH_BYTES, LENGTH_BYTES + length);
    bytes = bytes.subarray(LENGTH_BYTES + length);
  }
}
