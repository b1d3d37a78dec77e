// Gets what a revision names besides its text: the contents of secret files, and plugins. Both travel encrypted, also where frames are not.
import { join } from "node:path";
import { errorText } from "@systole/core/errors";
import * as v from "valibot";
import { livingPeers } from "../peers/living-peers.js";
import { SecretInbox, boxFor } from "../peers/secret-box.js";
import { isBuiltIn } from "../plugins/load-plugins.js";
import { fetchPlugin, missingAmong, outsideEntriesIn, pruneArchives } from "./plugin-copies.js";
import { Secrets, ask } from "./questions.js";
import type { Revision } from "./revision.js";
import type { Digests } from "./secret-files.js";
import type { SharedContext } from "./shared-context.js";
import type { Machine } from "../../kit/machine.js";

/** Packing a large folder takes a while. */
const COPY_MS = 60_000;

/** Returns what no peer has sent, as a sentence. `first`: the peer that is asked first. Never rejects. */
export async function fetchRevision(
  context: SharedContext,
  revision: Revision,
  first?: string,
): Promise<string | undefined> {
  const { handle, model, configuration, beforeFetching } = context;
  await beforeFetching();
  const peers = [...new Set([first ?? [], livingPeers(handle.status())].flat())].filter(
    (one) => one !== model().self,
  );
  try {
    await configuration.fetches.run(async () => {
      await fetchSecrets(context, revision, peers);
      if (mayNameOutsidePlugins(context.machine, revision.text)) await fetchPlugins(context, revision, peers);
    });
    return undefined;
  } catch (error) {
    return errorText(error);
  }
}

async function fetchSecrets(
  context: SharedContext,
  revision: Revision,
  peers: readonly string[],
): Promise<void> {
  const { configuration, directories, ownFiles } = context;
  const { secrets } = configuration;
  if (secrets === undefined) return;
  const lacking = (): Digests =>
    Object.fromEntries(Object.entries(revision.files).filter(([, digest]) => !secrets.has(digest)));
  for (const [name, digest] of Object.entries(lacking())) {
    const content = await secrets.content(name, digest);
    if (content !== undefined) await secrets.store(content);
  }
  for (const peer of peers) {
    const [inbox, files] = [new SecretInbox(), lacking()];
    if (Object.keys(files).length === 0) break;
    const answer = await ask(context, peer, { ask: "secrets", files, address: inbox.address }, Secrets);
    for (const box of answer.ok ? Object.values(answer.value) : [])
      await secrets.store(Buffer.from(inbox.open(box), "base64"));
  }
  const [name] = Object.keys(lacking());
  if (name !== undefined)
    throw new Error(`no reachable node has the content of ${join(directories.ha, name)}`);
  for (const [one, digest] of Object.entries(revision.files)) {
    const isNew = configuration.revision?.files[one] === undefined;
    if (isNew || (await secrets.digestOf(one)) === undefined)
      await configuration.withFiles(() => ownFiles.provide(one, digest, isNew));
  }
}

export async function secretsFor(
  { configuration: { secrets } }: SharedContext,
  { files, address }: { readonly files: Digests; readonly address: string },
): Promise<v.InferOutput<typeof Secrets>> {
  const boxes: v.InferOutput<typeof Secrets> = {};
  for (const [name, digest] of Object.entries(files)) {
    const content = await secrets?.content(name, digest);
    if (content !== undefined) boxes[name] = boxFor(address, content.toString("base64"));
  }
  return boxes;
}

/** A plugin that no peer sends shows when the revision is examined. */
async function fetchPlugins(
  context: SharedContext,
  { text }: Revision,
  peers: readonly string[],
): Promise<void> {
  const { machine, directories, configuration, log } = context;
  const entries = outsideEntriesIn(machine, text);
  const missing = missingAmong(machine, entries, directories.ha);
  if (missing.length > 0)
    await pruneArchives(
      machine.files,
      [...entries, ...outsideEntriesIn(machine, configuration.text ?? "")],
      directories.ha,
    );
  for (const entry of missing)
    for (const peer of peers) {
      const fetched = await fetchPlugin(machine, entry, directories.ha, async (question) => {
        const answer = await ask(context, peer, question, v.unknown(), { timeoutMs: COPY_MS });
        if (!answer.ok) throw new Error(`${peer}: ${answer.reason}`);
        return answer.value;
      }).catch((error: unknown) => log.warn("daemon.configuration.unfetched", { reason: errorText(error) }));
      if (fetched !== undefined) break;
    }
}

/** Tells most texts that name none without parsing them, which takes long for a long one. */
function mayNameOutsidePlugins(machine: Machine, text: string): boolean {
  return text.matchAll(/\buse["']?:\s*["']?([^\s,}"']*)/g).some(([, use = ""]) => !isBuiltIn(machine, use));
}
