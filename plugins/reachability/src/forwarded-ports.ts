// The ports that the firewall of this machine forwards, as it does for a container. No socket shows them.
import { type Machine, timeLimit } from "@systole/daemon/internal/host";

const LIST_MS = 5000;
const LISTS = [
  ["nft", "--terse", "--numeric", "list", "ruleset"],
  ["iptables-save", "-t", "nat"],
  ["ip6tables-save", "-t", "nat"],
] as const;

export interface Forward {
  /** Such as `80/tcp`. */
  readonly port: string;
  /** Absent: any address of the machine. */
  readonly address: string | undefined;
  /** The port at the target. */
  readonly to: string;
}

/** A program that is missing lists nothing. */
export async function readForwards({ processes, clock }: Machine): Promise<readonly Forward[]> {
  const found: Forward[] = [];
  for (const [command, ...args] of LISTS) {
    const run = processes.run(
      { command, args, timeoutMs: LIST_MS, maxOutputBytes: 1_048_576 },
      timeLimit(clock, LIST_MS),
    );
    found.push(
      ...forwardsIn(
        await run.then(
          ({ stdout }) => stdout,
          () => "",
        ),
      ),
    );
  }
  return found;
}

/** Reads the formats of nft and iptables-save. Ranges and named sets of ports are left out. */
export function forwardsIn(rules: string): readonly Forward[] {
  return rules.split("\n").flatMap((rule) => {
    const [match = "", target] = rule.split(/ (?:dnat|redirect)\b/i);
    const [, protocol, list = ""] = /\b(tcp|udp)\b.*?dports? (\{[\d, ]+}|[\d,]+)(?= |$)/.exec(match) ?? [];
    if (target === undefined) return [];
    const address = /(?:daddr|(?<!! )-d) ([\da-f]*[.:][\da-f.:]+)(?:\/32|\/128)? /.exec(match)?.[1];
    const to = /(?::|--to-ports )(\d+)(?= |$)/.exec(target)?.[1];
    return (list.match(/\d+/g) ?? []).map((port) => ({
      port: `${port}/${protocol}`,
      address,
      to: `${to ?? port}/${protocol}`,
    }));
  });
}
