// One address at a provider, and the port `Cloud` for a provider that can find such addresses.
import { type Cloud, CloudError } from "@systole/core/ports";
import type { Machines } from "./machines.js";

/** Something that a provider assigns to one machine at a time. Machines are named by the provider's ids. All methods reject when it refuses. */
export interface Assignment {
  /** Undefined: no machine has it. */
  holder(signal: AbortSignal): Promise<string | undefined>;
  /** Assigns it, even if another machine has it. Resolves when the provider has done so. */
  assign(machine: string, signal: AbortSignal): Promise<void>;
  /** Rejects if `assign` would. Changes nothing. */
  test?(machine: string, signal: AbortSignal): Promise<void>;
}

/** `find` is asked until it has succeeded once for an address and a machine. `allowed`: the only addresses that may be moved. Absent: any. */
export function cloudOf(
  machines: Machines,
  find: (address: string, machine: string, signal: AbortSignal) => Promise<Assignment>,
  allowed?: readonly string[],
): Cloud {
  const known = new Map<string, Assignment>();
  async function use<Value>(
    address: string,
    node: string,
    signal: AbortSignal,
    work: (one: Assignment, machine: string) => Promise<Value>,
  ): Promise<Value> {
    if (allowed?.includes(address) === false)
      throw new CloudError(
        "refused",
        `${address} is not among \`addresses\` in the function's configuration`,
      );
    const machine = await machines.idOf(node, signal);
    const key = `${address} ${machine}`;
    const assignment = known.get(key) ?? (await find(address, machine, signal));
    known.set(key, assignment);
    return work(assignment, machine).catch((error: unknown) => {
      // The operator may have made the address anew, with another id.
      if (CloudError.failureOf(error) === "refused") known.delete(key);
      throw error;
    });
  }
  return {
    holderOf: (address, node, signal) =>
      use(address, node, signal, async (one, machine) => {
        const holder = await one.holder(signal);
        return holder === machine ? node : holder && (machines.nodeOf(holder) ?? `the machine ${holder}`);
      }),
    assign: (address, node, signal) =>
      use(address, node, signal, (one, machine) => one.assign(machine, signal)),
    test: (address, node, signal) =>
      use(address, node, signal, async (one, machine) => one.test?.(machine, signal)),
  };
}

/** `network`: `ADDRESS/PREFIX` of either family, or a single address. */
export function isInNetwork(address: string, network: string): boolean {
  const [first = "", prefix] = network.split("/");
  const [own, other] = [bitsOf(address), bitsOf(first)];
  return own.length === other.length && own.startsWith(other.slice(0, Number(prefix ?? other.length)));
}

function bitsOf(address: string): string {
  const binary = (parts: readonly string[], radix: number, width: number): string =>
    parts
      .map((part) =>
        Number.parseInt(part || "0", radix)
          .toString(2)
          .padStart(width, "0"),
      )
      .join("");
  if (!address.includes(":")) return binary(address.split("."), 10, 8);
  const [head = "", tail = ""] = address.split("::").map((half) => binary(half.split(":"), 16, 16));
  return head.padEnd(128 - tail.length, "0") + tail;
}
