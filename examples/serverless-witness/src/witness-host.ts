// Runs a folder of `systole witness function` in the same runtime as the cloud, and forwards the requests of the nodes to it.
// Usage: node witness-host.js FOLDER ADDRESS PORT
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { timeLimit } from "@systole/sdk";
import { listen } from "@systole/sdk/functions/node";
import { startWitnessFolder } from "@systole/test/hosts";
import { RealClock } from "@systole/sdk/testkit";
import { clusterKey } from "@systole/witness";
import { WitnessClient } from "@systole/witness/client";

const LONGEST_TTL_MS = 3000;
const [folder = "", address = "", port = ""] = process.argv.slice(2);
const secret = readFileSync(join(folder, "witness.secret"), "utf8");
const cloud = await startWitnessFolder(folder, { SYSTOLE_WITNESS_LONGEST_TTL_MS: String(LONGEST_TTL_MS) });
const forward = async (request: Request): Promise<Response> => {
  const body = await request.text();
  const answer = await cloud.fetch(request.url, { method: request.method, headers: request.headers, body });
  const headers = new Headers(answer.headers);
  // These headers are only valid for the connection to the runtime.
  for (const name of ["content-encoding", "content-length", "transfer-encoding"]) headers.delete(name);
  return new Response(await answer.text(), { status: answer.status, headers });
};
await listen({ fetch: forward }, { address, port: Number(port) });
// After the first question of a cluster, the witness grants nothing for a while. This question is made now, so that the nodes need not wait.
const url = `http://${address}:${port}/`;
const client = new WitnessClient({
  url,
  cluster: "web",
  key: await clusterKey(secret, "web"),
  clock: new RealClock(),
});
await client.hello("demo", timeLimit(10_000));
process.stdout.write("ready\n");
// The demo ends this program by closing its standard input.
process.stdin.resume().once("end", () => void cloud.close().then(() => process.exit()));
