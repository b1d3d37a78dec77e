// Copies the secret files that a configuration names from one node to another, encrypted also where frames are not.
import { existsSync } from "node:fs";
import { mkdir, readFile } from "node:fs/promises";
import { dirname, relative, resolve } from "node:path";
import { replaceFile } from "@systole/core/files";
import { timeLimit } from "@systole/core/ports";
import * as v from "valibot";
import { orUndefined } from "../../../kit/or-undefined.js";
import { pause } from "../../../kit/until-interrupted.js";
import { filesNamedIn } from "../../../node/config/named-files.js";
import { checked } from "../../../node/control/call-answers.js";
import { boxFor, SecretBox, SecretInbox } from "../../../node/peers/secret-box.js";
import type { DaemonContext } from "../../../node/peers/service.js";
import { settingsOf } from "../../../node/reconfigure/edit-systole-yaml.js";
import { keyDirectoryOf } from "../../../node/reconfigure/member-keys.js";
import { livingPeers } from "./living-peers.js";

const Files = v.array(v.tuple([v.string(), SecretBox]));
/** `kept`: the files that are there with another content. */
export const Fetched = v.object({ written: v.array(v.string()), kept: v.array(v.string()) });

/** How long a node that has just started waits for a peer to ask, and the pause between two attempts. */
const PEER = { withinMs: 10_000, everyMs: 500 } as const;

/** Only files in the directory of the configuration travel, and never a node's own key. */
function placeOf(path: string, context: DaemonContext): string | undefined {
  const place = resolve(context.directories.ha, path);
  const isBelow = (directory: string): boolean => !relative(directory, place).startsWith("..");
  const keys = orUndefined(() => keyDirectoryOf(context).path);
  return isBelow(context.directories.ha) && !(keys !== undefined && isBelow(keys)) ? place : undefined;
}

const contentOf = (place: string | undefined): Promise<string | undefined> =>
  readFile(place ?? "", "base64").catch(() => undefined);

export async function filesFor(
  { paths, address }: { readonly paths: readonly string[]; readonly address: string },
  context: DaemonContext,
): Promise<v.InferOutput<typeof Files>> {
  const files: v.InferOutput<typeof Files> = [];
  for (const path of paths) {
    const content = await contentOf(placeOf(path, context));
    if (content !== undefined) files.push([path, boxFor(address, content)]);
  }
  return files;
}

interface Fetch {
  readonly from: string;
  readonly paths: readonly string[];
  /** A file that is there may differ on purpose, such as a client certificate, so it is replaced only with this. */
  readonly overwrite: boolean;
}

export async function fetchFiles(
  { from, paths, overwrite }: Fetch,
  context: DaemonContext,
): Promise<v.InferOutput<typeof Fetched>> {
  const inbox = new SecretInbox();
  const question = { ask: "files", paths, address: inbox.address };
  const answer = checked(await context.call(from, "settings", question), Files);
  if (!answer.ok) throw new Error(`${from} does not send the files: ${answer.reason}`);
  const [written, kept]: [string[], string[]] = [[], []];
  for (const [path, box] of answer.value) {
    const [place, content] = [placeOf(path, context), inbox.open(box)];
    const own = await contentOf(place);
    if (place === undefined || own === content) continue;
    if (own !== undefined && !overwrite) kept.push(place);
    else {
      await mkdir(dirname(place), { recursive: true, mode: 0o700 });
      await replaceFile(place, Buffer.from(content, "base64"), { mode: 0o600 });
      written.push(place);
    }
  }
  return { written, kept };
}

/** For a node that was away: gets the files that `text` names, and that it lacks, from the first peer that answers. */
export async function fetchMissing(text: string, context: DaemonContext): Promise<void> {
  const isMissing = (path: string): boolean => !existsSync(placeOf(path, context) ?? "/");
  const paths = filesNamedIn(settingsOf(text)).filter(isMissing);
  const limit = timeLimit(PEER.withinMs);
  while (paths.length > 0 && context.model().nodes.length > 1 && !limit.aborted) {
    for (const from of livingPeers(context))
      if (await fetchFiles({ from, paths, overwrite: false }, context).catch(() => undefined)) return;
    await pause(PEER.everyMs, limit);
  }
}
