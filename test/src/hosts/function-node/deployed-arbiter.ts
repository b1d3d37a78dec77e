// Deploys the folder of `systole arbiter init` on workerd or on the emulator of Lambda, and makes it reachable at the gateway of a lab.
import { once } from "node:events";
import type { Server } from "node:http";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { CreateTableCommand, DynamoDBClient } from "@aws-sdk/client-dynamodb";
import dynalite from "dynalite";
import { parse } from "yaml";
import { GATEWAY } from "../../lab-kit/cluster-files.js";
import type { Lab } from "../../lab-kit/lab.js";
import { bundle } from "../bundle.js";
import type { FunctionHost } from "../function-host.js";
import { startLambda } from "../lambda-host.js";
import { startWorkerd } from "../workerd.js";

export type Cloud = "workers" | "lambda";

export interface DeployedArbiter {
  /** For the nodes. */
  readonly url: string;
  /** While true, connections to the function are closed. */
  isDown: boolean;
  /** Ends every instance. The state stays. */
  restart(): Promise<void>;
  output(): string;
}

type Running = FunctionHost & Pick<DeployedArbiter, "restart" | "output">;
type Read = (file: string) => string;

const PORT = 8080;
const FOLDER = "/etc/ha.d/arbiter";
const RELAY = `const net = require("node:net");
net.createServer((one) => {
  const other = net.connect(process.argv[1]);
  for (const [from, to] of [[one, other], [other, one]]) from.on("error", () => {}).on("close", () => to.destroy()).pipe(to);
}).listen(${PORT}, "${GATEWAY}", () => console.log("listening"));`;

/** Runs `arbiter init` on the first node, the function, and `arbiter add`. */
export async function addArbiter(lab: Lab, cloud: Cloud): Promise<DeployedArbiter> {
  const [node = ""] = lab.names;
  await lab.systole(node, "arbiter", "init", "--on", cloud, FOLDER);
  const read: Read = (file) => lab.node(node).read(join(FOLDER, file));
  const host = await (cloud === "workers" ? onWorkers(read, lab) : onLambda(read, lab));
  lab.onClose(() => host.close());
  const deployed = {
    url: `http://${GATEWAY}:${PORT}/`,
    isDown: false,
    restart: host.restart,
    output: host.output,
  };
  const path = join(lab.directory, "arbiter.sock");
  const relay = createServer((one) => {
    const other = connect(Number(new URL(host.url).port), "127.0.0.1");
    one.on("data", () => deployed.isDown && one.destroy());
    one
      .on("error", () => undefined)
      .on("close", () => other.destroy())
      .pipe(other);
    other
      .on("error", () => undefined)
      .on("close", () => one.destroy())
      .pipe(one);
  }).listen(path);
  lab.onClose(() => void relay.close());
  const inLab = lab.gateway.spawn([process.execPath, "-e", RELAY, path], ["ignore", "pipe", "inherit"]);
  if (inLab.stdout !== null) await once(inLab.stdout, "data");
  await lab.systole(node, "arbiter", "add", FOLDER, deployed.url, "--yes").catch((error: unknown) => {
    throw new Error(`${String(error)}\n${lab.logs()}\n--- the function\n${host.output()}`);
  });
  return deployed;
}

interface Wrangler {
  readonly main: string;
  readonly compatibility_flags: readonly string[];
  readonly durable_objects: { readonly bindings: readonly { name: string; class_name: string }[] };
}

function onWorkers(read: Read, lab: Lab): Promise<Running> {
  const wrangler = parse(read("wrangler.jsonc").replaceAll(/^ *\/\/.*/gm, "")) as Wrangler;
  return startWorkerd({
    script: read(wrangler.main),
    flags: wrangler.compatibility_flags,
    durableObjects: Object.fromEntries(
      wrangler.durable_objects.bindings.map((one) => [one.name, one.class_name]),
    ),
    bindings: { SYSTOLE_ARBITER: read("secret") },
    storedIn: join(lab.directory, "durable"),
  });
}

async function onLambda(read: Read, lab: Lab): Promise<Running> {
  const server = dynalite({ createTableMs: 0 }) as Server;
  await once(server.listen(0, "127.0.0.1"), "listening");
  lab.onClose(() => {
    server.closeAllConnections();
    server.close();
  });
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const credentials = { accessKeyId: "test", secretAccessKey: "test" };
  const client = new DynamoDBClient({ endpoint, region: "eu-central-1", credentials });
  await client.send(
    new CreateTableCommand({
      TableName: "state",
      AttributeDefinitions: [{ AttributeName: "name", AttributeType: "S" }],
      KeySchema: [{ AttributeName: "name", KeyType: "HASH" }],
      BillingMode: "PAY_PER_REQUEST",
    }),
  );
  client.destroy();
  const host = await startLambda({
    // The emulator lacks the clients that the runtime of Lambda has.
    script: await bundle({ entry: read("code/function.mjs"), for: "node" }),
    environment: {
      SYSTOLE_ARBITER: read("secret"),
      SYSTOLE_TABLE: "state",
      AWS_ENDPOINT_URL: endpoint,
      AWS_REGION: "eu-central-1",
      AWS_ACCESS_KEY_ID: "test",
      AWS_SECRET_ACCESS_KEY: "test",
      AWS_EC2_METADATA_DISABLED: "true",
    },
    atOnce: 2,
    throttles: true,
  });
  return { ...host, restart: () => host.kill(), output: () => "" };
}
