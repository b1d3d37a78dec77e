// What the host asks of the plugin `reachability`, whose peers probe each VIP as a client would. A program may lack it.
import type { Machine } from "../../kit/machine.js";
import { offered } from "../../kit/plugins.js";
import { ownToken } from "../../kit/token.js";
import type { DaemonContext } from "./service.js";

/** A TCP port on which a group answers on its `owner`, and which the firewall of `node` blocks. */
export interface BlockedPort {
  readonly group: string;
  readonly owner: string;
  readonly node: string;
  readonly port: number;
}

export interface Reachability {
  /** For the groups that this node runs. */
  blockedPorts(context: DaemonContext): Promise<readonly BlockedPort[]>;
  /** For a command of root: the TCP ports on which each resource has answered at the VIPs of its group. */
  tcpPorts(machine: Machine, stateDir: string): Promise<ReadonlyMap<string, readonly number[]>>;
  /** A warning for each group that this new node does not reach. */
  warningsFor(node: string, context: DaemonContext): Promise<readonly string[]>;
  /** For a command: a warning if the services of a group listen, but not on its addresses. */
  whyNotListening(machine: Machine, runDir: string, group: string): Promise<string | undefined>;
  /** The addresses that this node should not have, because its copy of their service does not answer. */
  obstacles(
    context: DaemonContext,
  ): Promise<readonly { readonly resource: string; readonly reason: string }[]>;
}

export const Reachability = ownToken<Reachability>("reachability");

export const reachabilityOf = ({ installation }: Machine): Reachability | undefined =>
  offered(installation, Reachability).get("reachability");
