// Whether a server has got its port. PostgreSQL goes on with only IPv4 or only IPv6 if the other is taken, and would be promoted without any client reaching it.
import { holderOf, openSockets, socketInodesOf } from "@systole/sdk/node";

/** Undefined: it listens on all addresses, or its sockets cannot be read. A machine need not have IPv6. */
export async function whyNotListening(pid: number, port: number): Promise<string | undefined> {
  const inodes = socketInodesOf(pid);
  if (inodes === undefined) return undefined;
  const sockets = (await openSockets(false)).flatMap((one) =>
    one.kind === "tcp" && one.port === port ? one : [],
  );
  const lacks = (wildcard: string): boolean =>
    !sockets.some(({ address, inode }) => address === wildcard && inodes.has(inode));
  const rival = sockets.find(
    ({ address, inode }) =>
      !inodes.has(inode) && (lacks("0.0.0.0") || (address.includes(":") && lacks("::"))),
  );
  if (rival === undefined)
    return lacks("0.0.0.0") ? `it cannot listen on port ${port} of IPv4; see its log` : undefined;
  const holder = await holderOf(rival.inode);
  // Its arguments may contain secrets.
  const program = holder === undefined ? "another program" : `process ${holder.pid}`;
  return `${program} listens on port ${port} of ${rival.address}; stop it, or give it another port`;
}
