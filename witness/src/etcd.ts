/** Storage of leases in etcd, through its HTTP gateway. @packageDocumentation */
import type { WitnessRegister } from "@systole/sdk";
import { EtcdGateway, fromBase64, toBase64, type EtcdGatewayInit } from "./etcd-gateway.js";
import { type LeaseClock, type LeaseStore, type StoredLease, type TextStore, wallClock } from "./leases.js";
import { readRegister, registersIn, registerWrite, writeRegister } from "./registers.js";

export interface EtcdLeasesInit extends EtcdGatewayInit {
  /** Precedes the name of the cluster in the key. Default `/systole/witness/`. */
  readonly prefix?: string;
}

interface RangeAnswer {
  readonly kvs?: readonly { readonly value?: string }[];
}

/** The text is its own version, because the revisions of etcd begin again when it has lost its data. */
class EtcdTexts implements TextStore {
  readonly #etcd: Pick<EtcdGateway, "ask">;
  readonly #prefix: string;

  constructor(etcd: Pick<EtcdGateway, "ask">, prefix: string) {
    this.#etcd = etcd;
    this.#prefix = prefix;
  }

  async read(cluster: string, signal: AbortSignal): Promise<StoredLease | undefined> {
    const { kvs = [] } = await this.#etcd.ask<RangeAnswer>("kv/range", { key: this.#key(cluster) }, signal);
    const [found] = kvs;
    if (found === undefined) return undefined;
    const { value = "" } = found;
    return { text: fromBase64(value), version: value };
  }

  async write(
    cluster: string,
    text: string,
    over: string | undefined,
    signal: AbortSignal,
  ): Promise<boolean> {
    const key = this.#key(cluster);
    // The revision of a missing key is 0.
    const expected =
      over === undefined ? { target: "MOD", mod_revision: "0" } : { target: "VALUE", value: over };
    const transaction = {
      compare: [{ key, result: "EQUAL", ...expected }],
      success: [{ request_put: { key, value: toBase64(text) } }],
    };
    const { succeeded } = await this.#etcd.ask<{ readonly succeeded?: boolean }>(
      "kv/txn",
      transaction,
      signal,
    );
    return succeeded === true;
  }

  #key(cluster: string): string {
    return toBase64(`${this.#prefix}${cluster}`);
  }
}

/**
 * Stores each lease as a value, which it replaces in a transaction. The leases of etcd itself are not suitable: they end by the clock of etcd's
 * leader, start again when another member becomes the leader, and would have to be renewed by this function.
 */
export class EtcdLeases extends EtcdTexts implements LeaseStore {
  readonly clock: LeaseClock = wallClock;
  readonly registers: TextStore = registersIn(this);

  constructor({ prefix = "/systole/witness/", ...init }: EtcdLeasesInit) {
    super(new EtcdGateway(init), prefix);
  }
}

/** The register of a cluster whose nodes call etcd themselves. */
export function etcdRegister(
  etcd: Pick<EtcdGateway, "ask">,
  prefix: string,
  cluster: string,
): WitnessRegister {
  const store = registersIn(new EtcdTexts(etcd, prefix));
  return {
    name: `etcd ${prefix}${cluster}`,
    read: (signal) => readRegister(store, cluster, signal),
    write: async (text, version, signal) =>
      writeRegister(store, cluster, registerWrite(text, version), signal),
  };
}
