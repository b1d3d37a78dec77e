// What `systole record` and the status show of a record with conflicts, and which version `choose` takes.
import { EMPTY_RECORD, type OperatorRequest } from "@systole/core/ports";
import { expect, it } from "vitest";
import type { Answer } from "../../node/control/cluster-handle.js";
import { type ClusterStatus, statusDocument } from "../../node/status/status-document.js";
import { contextWith } from "../../testkit/real-machine.js";
import { sampleStatus } from "../../testkit/sample-status.js";
import { type RecordQuestion, type RecordReport, recordService } from "./record-service.js";
import { recordText } from "./record.js";

const STATUS: ClusterStatus = {
  ...sampleStatus(),
  policy: {
    ...sampleStatus().policy,
    coordinator: "master",
    agreement: {
      by: "merge",
      why: "there are two nodes",
      voters: [],
      leader: "master",
      problem: "a disk is full",
    },
    record: {
      ...EMPTY_RECORD,
      version: 7,
      modes: { bravo: "standby" },
      wishes: [{ kind: "ban", group: "db", node: "bravo", role: "promoted", forMs: 60_000 }],
      clusterAttributes: { "in-sync": "both" },
      configuration: "cluster: shop\nkey: sesame1\n",
      values: { "lamp.token": { value: "sesame3", version: 4 } },
      conflicts: {
        configuration: {
          kept: { by: "master", value: "cluster: shop\nkey: sesame1\n" },
          other: { by: "bravo", value: "cluster: shop\nkey: sesame2\n" },
          base: "key: sesame0\n",
        },
        "mode bravo": { kept: { by: "bravo", value: "standby" }, other: { by: "bravo" } },
      },
    },
  },
};
const SHOW = { ask: "show", timeoutMs: 10 } as const;

const echo = async (request: OperatorRequest): Promise<Answer> => ({
  ok: true,
  reason: JSON.stringify(request),
});
const silence = () => new Promise<Answer>(() => undefined);

function ask(question: RecordQuestion, request = echo, from = STATUS.self): unknown {
  const context = { from, handle: { status: () => STATUS, request }, signal: new AbortController().signal };
  return recordService.answer(question, contextWith(context));
}

it("shows the agreement, the settings, and both versions of each conflict", async () => {
  expect(recordText((await ask(SHOW)) as RecordReport)).toMatchInlineSnapshot(`
    "Version:   7, confirmed by the nodes that master reaches
    Agreement: by merge (there are two nodes)
    Leader:    master
    Problem:   a disk is full

    Settings:
      configuration: applied; \`systole plan\` compares this node's file with it
      mode bravo: standby
      ban db: from promotion on bravo for 60 s
      cluster-attribute in-sync: both
      value lamp.token: version 4

    Conflict in configuration:
      kept, by master, in force: the lines with -
      other, by bravo: the lines with +
        @@ line 1
         cluster: shop
        -key: sesame1
        +key: sesame2
      \`systole record choose configuration NODE\` ends it with the version of that node.

    Conflict in mode bravo:
      kept, by bravo, in force: "standby"
      other, by bravo: not set
      \`systole record choose 'mode bravo' NODE\` ends it with the version of that node.
    "
  `);
});

it("says that the outcome is unknown when the cluster does not answer", async () => {
  expect(await ask(SHOW, silence)).toMatchObject({ confirmed: false, record: { version: 7 } });
  const choice = { ask: "choose", setting: "configuration", node: "kept", timeoutMs: 10 } as const;
  expect(await ask(choice, silence)).toMatchObject({ ok: false, mayStillHappen: true });
});

it.each([
  ["configuration", "master", '"side":"kept"'],
  ["configuration", "Bravo", '"side":"other"'],
  ["mode bravo", "other", '"side":"other"'],
  ["mode bravo", "bravo", "has recorded both versions"],
  ["configuration", "charlie", "write kept (by master) or other (by bravo)"],
  ["constructor", "kept", "has no conflict"],
])("choose %s %s: %s", async (setting, node, expected) => {
  expect(((await ask({ ask: "choose", setting, node, timeoutMs: 1000 })) as Answer).reason).toContain(
    expected,
  );
});

it("has the problem and each conflict among the alerts of the status", () => {
  const { alerts = [], agreement } = statusDocument(STATUS);
  expect(agreement).toEqual(STATUS.policy.agreement);
  expect(alerts.filter(({ name }) => name.startsWith("record-"))).toMatchObject([
    { name: "record-problem", text: expect.stringContaining("a disk is full") },
    { name: "record-conflict", about: ["configuration"] },
    { name: "record-conflict", about: ["mode bravo"] },
  ]);
});

it("keeps secrets from the status, from readers and from other nodes", async () => {
  expect(JSON.stringify(statusDocument(STATUS))).not.toContain("sesame");
  expect(JSON.stringify(await ask(SHOW))).not.toContain("sesame3");
  expect(recordService.forReaders(SHOW)).toBe(false);
  await expect(ask(SHOW, echo, "bravo")).rejects.toThrow("only its own node");
});
