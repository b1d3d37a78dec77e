// A database with asynchronous replication, as small as can be, and its client. A standby streams from the cluster's address, so it loses the last
// rows if that address leaves the primary before the demotion is over. The agent writes the role into a file.
// Usage: node database.js serve ADDRESS | write ADDRESS
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import { connect } from "node:net";
import { hostname } from "node:os";
import { createInterface } from "node:readline";
import { setTimeout as after } from "node:timers/promises";
import { timeLimit } from "@systole/sdk";
import { ROLE_FILE } from "./setup-files.js";

/** How far a standby lags behind. */
const REPLICATE_EVERY_MS = 200;
const WRITE_EVERY_MS = 20;
const SILENT_MS = 1500;

const [, , task, address = ""] = process.argv;
const role = (): string => readFileSync(ROLE_FILE, "utf8").trim();
let rows: string[] = [];

/** Sends all rows again and again, a line each time. */
function feedStandby(response: ServerResponse): void {
  const timer = setInterval(() => {
    if (role() === "standby") response.end();
    else response.write(`${JSON.stringify(rows)}\n`);
  }, REPLICATE_EVERY_MS);
  response.on("close", () => clearInterval(timer));
}

function serve(): void {
  createServer(({ method, url = "" }, response) => {
    if (role() !== "primary") return void response.writeHead(503).end();
    if (url === "/stream") return feedStandby(response);
    if (method === "POST") rows.push(url.slice(1));
    response.end(url === "/rows" ? JSON.stringify(rows) : `this is ${hostname()}!\n`);
  }).listen(80);
}

/** Calls `caughtUp` when it has the rows of the primary, or has found none. */
async function replicate(caughtUp: () => void): Promise<never> {
  for (;;) {
    await after(REPLICATE_EVERY_MS);
    if (role() !== "standby") continue;
    const socket = connect(80, address).setTimeout(SILENT_MS, () => socket.destroy());
    socket.write("GET /stream HTTP/1.0\r\n\r\n");
    createInterface({ input: socket })
      .on("error", () => undefined)
      .on("line", (line) => {
        if (!line.startsWith("[") || !line.endsWith("]") || role() !== "standby") return;
        rows = JSON.parse(line) as string[];
        caughtUp();
      });
    await once(socket, "close").catch(() => undefined);
    caughtUp();
  }
}

/** Undefined unless the primary has answered. */
async function ask(method: string, path: string): Promise<string | undefined> {
  try {
    const init = { method, headers: { connection: "close" }, signal: timeLimit(SILENT_MS) };
    const response = await fetch(`http://${address}/${path}`, init);
    const text = await response.text();
    return response.ok ? text : undefined;
  } catch {
    return undefined;
  }
}

/** Writes rows until its input ends. Prints a line after the first one, and at the end how many were acknowledged and which of those are missing. */
async function write(): Promise<void> {
  process.stdin.resume();
  const acknowledged: string[] = [];
  for (let number = 0; !process.stdin.readableEnded; number += 1) {
    const row = `${process.pid}-${number}`;
    if ((await ask("POST", row)) !== undefined && acknowledged.push(row) === 1)
      process.stdout.write("writing\n");
    await after(WRITE_EVERY_MS);
  }
  const stored = new Set(JSON.parse((await ask("GET", "rows")) ?? "[]") as string[]);
  const lost = acknowledged.filter((row) => !stored.has(row));
  process.stdout.write(`${JSON.stringify({ acknowledged: acknowledged.length, lost })}\n`);
}

if (task === "write") await write();
else {
  // The agent waits for the port before it gives this copy a score, so a copy that lacks rows is not promoted.
  await new Promise<void>((resolve) => void replicate(resolve));
  serve();
}
