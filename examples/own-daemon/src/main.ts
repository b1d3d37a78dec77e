// A node of a cluster of two that is composed from plugins in code. Usage: node examples/own-daemon/dist/main.js alpha|bravo DIRECTORY [PORT]
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { type ClusterModel, createCluster, OPERATION_TIMEOUT_MS } from "@systole/core";
import { FileStore, NodeClock, NodeProcesses } from "@systole/core/node";
import custom from "@systole/example-custom-plugin";
import { loggerOf, timeLimit } from "@systole/sdk";
import { ticker } from "./ticker.js";

const [self, directory, port = "6940"] = process.argv.slice(2);
if ((self !== "alpha" && self !== "bravo") || directory === undefined) {
  console.error("usage: main.js alpha|bravo DIRECTORY [PORT]");
  process.exit(64);
}
const ADDRESSES = { alpha: "127.0.0.1", bravo: "127.0.0.2" };

const model: ClusterModel = {
  self,
  nodes: ["alpha", "bravo"],
  pingNodes: [],
  timings: {
    keepaliveMs: 500,
    warnMs: 2000,
    deadMs: 5000,
    initialDeadMs: 10_000,
    pingDeadMs: 5000,
    maxRetransmitDelayMs: 250,
  },
  hopFudge: 1,
  innerSignature: true,
  groups: [{ key: "ticker", home: "alpha", resources: [{ name: "ticker", agent: "ticker" }] }],
  resources: [{ name: "ticker", args: [], parameters: {} }],
  failback: "on",
  ipfail: false,
  operationTimeoutMs: OPERATION_TIMEOUT_MS,
  requestTimeoutMs: 60_000,
  plugins: [
    {
      use: custom.name,
      with: {
        tcp: {
          address: ADDRESSES[self],
          peer: ADDRESSES[self === "alpha" ? "bravo" : "alpha"],
          port: Number(port),
        },
        hmac: { sign: 1, keys: [{ index: 1, file: join(directory, "key") }] },
        command: { program: "/bin/false", nodes: [] },
        file: { path: join(directory, `${self}.events`) },
      },
    },
    { use: ticker.name },
  ],
  // Of all that the plugins provide, only these and the agents of the groups are created.
  providers: {
    membership: "heartbeat",
    policy: "haresources",
    authenticator: "hmac",
    transports: ["tcp"],
    notifiers: ["file"],
    services: {},
  },
};

const cluster = await createCluster(model, [custom, ticker], {
  runtime: "node",
  clock: new NodeClock(),
  logger: loggerOf((level, name, fields) => {
    if (level !== "debug") console.error(level, name, JSON.stringify(fields));
  }),
  store: new FileStore(join(directory, self)),
  processes: new NodeProcesses(),
  randomBytes,
});
await cluster.start(timeLimit(10_000));
for (const signal of ["SIGINT", "SIGTERM"])
  process.once(signal, () => void cluster.request({ kind: "stop" }));
const { kind } = await cluster.ended;
process.exitCode = kind === "left" ? 0 : 1;
