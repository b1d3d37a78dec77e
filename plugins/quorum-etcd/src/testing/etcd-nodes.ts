// Test fixtures: nodes that use a real etcd on the loopback interface as their quorum.
import { timeLimit, type Quorum } from "@systole/sdk";
import { RealClock, RecordingLogger } from "@systole/sdk/testkit";
import { EtcdGateway } from "@systole/witness/etcd-gateway";
import * as v from "valibot";
import { EtcdConfig } from "../etcd-config.js";
import { type EtcdConnection, EtcdQuorum } from "../etcd-quorum.js";
import { connectToEtcd } from "../etcd-connection.js";

export interface TestNode {
  readonly quorum: Quorum;
  readonly log: RecordingLogger;
  close(): Promise<void>;
}

/** Starts the quorum of a node in the cluster `web`. `env` has the variables that the configuration names. Each answer waits for `delay`. */
export async function openNode(
  endpoints: readonly string[],
  settings: Readonly<Record<string, unknown>> = {},
  env: Readonly<Record<string, string>> = {},
  delay: () => Promise<void> = async () => {},
): Promise<TestNode> {
  const log = new RecordingLogger();
  const clock = new RealClock();
  const { ttlSeconds, ...others } = settings;
  const parsed = v.parse(EtcdConfig, { cluster: "web", endpoints, ...others });
  // Shorter than the configuration allows, so that tests can wait for the end of a lease.
  const config = typeof ttlSeconds === "number" ? { ...parsed, ttlSeconds } : parsed;
  const places = { env, read: () => Promise.reject(new Error("there are no files here")) };
  const open = async (): Promise<EtcdConnection> => {
    const connection = await connectToEtcd(config, places);
    return { ...connection, ask: (...call) => connection.ask<never>(...call).finally(delay) };
  };
  const quorum = new EtcdQuorum({ config, open, clock, log });
  await quorum.start();
  return {
    quorum,
    log,
    close: async () => {
      await quorum.stop(timeLimit(2000));
      if (clock.pending > 0) throw new Error(`${clock.pending} timers still run after the stop`);
    },
  };
}

/** Calls etcd like an operator who uses the program etcdctl. */
export function etcdctl(url: string, path: string, body: unknown): Promise<unknown> {
  return new EtcdGateway({ endpoints: [url] }).ask(path, body, timeLimit(3000));
}
