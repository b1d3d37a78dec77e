// Clients that hold connections and only wait, as consumers of a queue do, and the server to which they connect.
import type { ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import type { Host } from "./host.js";
import type { Lab } from "./lab.js";

export const ECHO_PORT = 5672;
/** A node has listed a connection for its peers after this time, on a busy machine too. */
export const LISTED_WITHIN_MS = 8000;

const SERVER = `require("net").createServer((one) => one.on("error", () => {}).pipe(one))
  .listen({ port: ${ECHO_PORT}, backlog: 4096 }, () => console.log("listening"));`;

/** A line on its input makes each connection send once. */
const CLIENTS = `const [host, port, count, first] = process.argv.slice(1), all = [];
const next = () => {
  if (all.length === Number(count)) return;
  const one = require("net").connect({ host, port: Number(port), localPort: Number(first) && Number(first) + all.length }, () => one.write("x"));
  one.once("data", next).on("data", () => console.log("answered")).on("error", () => {});
  all.push(one.on("close", () => console.log(Number(process.hrtime.bigint()) / 1e6)));
};
next();
process.stdin.on("data", () => all.forEach((one) => one.write("x"))).on("end", () => process.exit());`;

export async function startEchoServer(lab: Lab, host: Host): Promise<void> {
  const server = host.spawn([process.execPath, "-e", SERVER], ["ignore", "pipe", "inherit"]);
  let isListening = false;
  server.stdout?.once("data", () => (isListening = true));
  await lab.until(`the server on ${host.name}`, () => isListening);
}

export class WaitingClients {
  /** When connections have ended, in monotonic ms. */
  readonly endedAtMs: number[] = [];
  private answers = 0;

  private constructor(
    private readonly lab: Lab,
    private readonly program: ChildProcess,
    private readonly count: number,
  ) {
    program.stdin?.on("error", () => undefined);
    if (program.stdout !== null)
      createInterface(program.stdout).on("line", (line) => {
        if (line === "answered") this.answers += 1;
        else this.endedAtMs.push(Number(line));
      });
  }

  /** The clients have the ports from `firstPort` on. 0: the kernel chooses them. */
  static async connect(
    lab: Lab,
    address: string,
    count: number,
    port: number = ECHO_PORT,
    firstPort: number = 0,
  ): Promise<WaitingClients> {
    const command = [process.execPath, "-e", CLIENTS, address, ...[port, count, firstPort].map(String)];
    const clients = new WaitingClients(lab, lab.client.spawn(command, ["pipe", "pipe", "inherit"]), count);
    await lab.until(`${count} connections to ${address}`, () => clients.answers === count);
    return clients;
  }

  /** Sends on each connection. Resolves to the number of those that have ended, when all others have answered. */
  async lost(): Promise<number> {
    this.answers = 0;
    this.program.stdin?.write("\n");
    await this.lab.until("answers", () => this.answers + this.endedAtMs.length >= this.count);
    return this.endedAtMs.length;
  }

  close(): void {
    this.program.stdin?.end();
  }
}
