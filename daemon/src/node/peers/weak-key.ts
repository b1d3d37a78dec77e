// Keys in heartbeat's authkeys are often short enough to be guessed from recorded frames. Whoever has such a key can send a node other keys, so these
// prove no more than it does, also after sealing or a rotation. A file records that, because the short key may be gone by then.
import { join } from "node:path";
import { advised } from "@systole/core/command-lines";
import type { Files } from "@systole/core/files";
import { readConfigFile } from "../config/config-file.js";
import { parseAuthKeys } from "../config/signing-keys.js";
import type { DaemonContext } from "./service.js";

type Context = Pick<DaemonContext, "directories" | "isSealed">;

const LEAST_KEY_LENGTH = 32;
const FILE = "weak-key-used";
const TEXT = `This node has received keys while authkeys had a key of fewer than ${LEAST_KEY_LENGTH} characters.
Even with encrypted packets it runs the updates of other nodes, and copies files, only if allow-updates exists (docs/explanation/security.md).
`;

/** Must be called before a key that came in a call is stored. Every key in authkeys counts, because each is accepted. */
export async function recordWeakKey(files: Files, { directories, isSealed }: Context): Promise<void> {
  const path = join(directories.ha, "authkeys");
  const file = readConfigFile(files, path);
  if (isSealed() || !file.ok) return;
  if (parseAuthKeys(file.text, path).value.keys.some(({ key = "" }) => key.length < LEAST_KEY_LENGTH))
    await files.replace(join(directories.ha, FILE), TEXT, { mode: 0o644 });
}

/** Why other nodes may not run commands or change files here; undefined: they may. Whoever may apply a configuration can do both anyway. */
export function distrustOfPeers(
  files: Files,
  { directories, isSealed, requests }: Context & Pick<DaemonContext, "requests">,
): string | undefined {
  const permission = join(directories.ha, "allow-updates");
  const isStronglySealed = isSealed() && !files.blocking.exists(join(directories.ha, FILE));
  if (isStronglySealed || requests.acceptsApply?.() === true || files.blocking.exists(permission))
    return undefined;
  const condition = isSealed()
    ? "nobody has misused the short key under which its keys were exchanged"
    : "the cluster's key is long and secret";
  return `If ${condition}, allow it with ${advised`touch ${permission}`} on each node`;
}
