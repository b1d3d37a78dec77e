// When a node was last heard. A takeover that is timed from then does not depend on the moment between two messages at which the fault came.
import { once } from "node:events";
import type { LabNode } from "../lab-kit/lab-node.js";
import { LabError } from "../lab-kit/wait.js";

/** Resolves when `listener` sees the packets of `sender`. The function ends that, and returns the time of the last one, in ms since 1970. */
export async function watchPackets(listener: LabNode, sender: LabNode): Promise<() => number> {
  const filter = `ip and src host ${sender.address} and not tcp`;
  const words = ["tcpdump", "-Z", "root", "--immediate-mode", "-ttlnqp", "-i", "eth0", filter];
  const { stdout } = listener.host.spawn(words, ["ignore", "pipe", "ignore"]);
  if (stdout === null) throw new LabError("tcpdump has no output");
  let packets = "";
  stdout.setEncoding("utf8").on("data", (text: string) => (packets += text));
  await once(stdout, "data", { signal: AbortSignal.timeout(10_000) }).catch(() => {
    throw new LabError(`tcpdump shows no packet of ${sender.name} (apt-get install tcpdump)`);
  });
  return () => {
    listener.signal("tcpdump");
    return 1000 * Number(packets.match(/^\d+\.\d+/gmu)?.at(-1));
  };
}
