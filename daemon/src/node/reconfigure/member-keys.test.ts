// Tests how the key directory follows the cluster state, and the record the directory.
import { KeyDirectory } from "@systole/sdk/internal/key-directory";
import { SecretKey } from "@systole/sdk/internal/node-keys";
import type { ClusterModel } from "@systole/core";
import { type ClusterRecord, EMPTY_RECORD } from "@systole/core/ports";
import { beforeEach, expect, it, vi } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { recordingLogger } from "../../testkit/recording-logger.js";
import { sampleStatus } from "../../testkit/sample-status.js";
import { stub } from "../../testkit/stub.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import type { ClusterHandle } from "../control/cluster-handle.js";
import type { ClusterStatus } from "../status/status-document.js";
import { keyIn, keyText, MemberKeys } from "./member-keys.js";

const [OLD, NEW] = [keyText(SecretKey.generate().public), keyText(SecretKey.generate().public)];
const bravo = (...keys: string[]) => ({ bravo: { keys } });

let directory: KeyDirectory;
beforeEach(async () => {
  directory = new KeyDirectory(temporaryDirectory());
  await directory.writeSecret("master", [SecretKey.generate()]);
  await directory.writePublic("bravo", [keyIn(OLD)]);
});

/** Starts a leader that reaches bravo. Returns its keys of bravo, and those that it has recorded. */
async function startedWith(record: Partial<ClusterRecord>) {
  const request = vi.fn<ClusterHandle["request"]>(async () => ({ ok: true, reason: "done" }));
  const status: ClusterStatus = {
    ...sampleStatus(),
    policy: {
      ...sampleStatus().policy,
      record: { ...EMPTY_RECORD, ...record },
      agreement: { by: "consensus", voters: [], leader: "master" },
    },
    keys: {
      mode: "enforce",
      own: { node: "master", keys: [], step: "steady", waitsFor: [] },
      peers: [{ node: "bravo", keys: [], sends: "sealed", trusts: [] }],
      revoked: [],
    },
  };
  const model: Partial<ClusterModel> = {
    self: "master",
    plugins: [{ use: "auth-sealed", with: { directory: directory.path } }],
  };
  const init = {
    handle: stub<ClusterHandle>({
      status: () => status,
      request,
      changeKeys: async () => ({ ok: true, reason: "done" }),
    }),
    model: () => model as ClusterModel,
    stateDirectory: directory.path,
    log: recordingLogger(),
  };
  await new MemberKeys(machine, init).record(new AbortController().signal);
  const { nodes, revoked } = directory.readPublic();
  const last = request.mock.lastCall?.[0];
  return {
    trusted: nodes.get("bravo")?.map(keyText),
    revoked: revoked.map(({ key }) => keyText(key)),
    recorded:
      last?.kind === "record" && last.change.kind === "members"
        ? last.change.members.keys?.["bravo"]
        : undefined,
  };
}

it("records the first key of a member, and that after a rotation", async () => {
  expect(await startedWith({ members: { bravo: {} } })).toEqual({
    trusted: [OLD],
    revoked: [],
    recorded: [OLD],
  });
  await directory.writePublic("bravo", [keyIn(NEW)]);
  expect(await startedWith({ members: bravo(OLD) })).toEqual({
    trusted: [NEW],
    revoked: [],
    recorded: [NEW],
  });
});

it("takes the key of a machine that has replaced another while this node was away", async () => {
  await startedWith({ members: bravo(OLD) });
  expect(await startedWith({ members: bravo(NEW) })).toEqual({ trusted: [NEW], revoked: [OLD] });
});

it("revokes the key of a deleted node, but not one that an operator copies afterwards", async () => {
  expect(await startedWith({ deleted: bravo(OLD) })).toEqual({ revoked: [OLD] });
  await directory.writePublic("bravo", [keyIn(NEW)]);
  expect(await startedWith({ deleted: bravo(OLD) })).toEqual({ trusted: [NEW], revoked: [OLD] });
});

it("records that an operator has revoked a key, and never trusts it again", async () => {
  await directory.revoke("bravo");
  expect(await startedWith({ members: bravo(OLD) })).toEqual({ revoked: [OLD], recorded: [] });
});
