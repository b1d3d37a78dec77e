// The plan is the difference of two configurations.
import { expect, it } from "vitest";
import { everyKey } from "../config/systole-yaml/schema-keys.js";
import { machine } from "../../testkit/real-machine.js";
import { sampleStatus } from "../../testkit/sample-status.js";
import { makeWholeDirectory, seedMachine } from "../../testkit/seed-files.js";
import { loadConfig } from "../../testkit/load-config.js";
import { runningBy } from "./configuration-change.js";
import { examine } from "./examine.js";
import { planOf } from "./plan-document.js";

const FILE = {
  nodes: { master: {}, cluster1: {} },
  media: [{ broadcast: { interface: "eth0" } }],
  authentication: { method: "sha1", key: { file: "cluster.key" } },
  groups: { web: { resources: ["10.10.180.220/24/eth0"] } },
};

const withValue = (part: object = {}, [key, ...rest]: readonly string[]): unknown =>
  key === undefined ? "other" : { ...part, [key]: withValue(Reflect.get(Object(part), key), rest) };

// reload.test.ts has the keys that only `systole keys` changes.
it("lists a change of each key of the schema, with its cost", async () => {
  const made = makeWholeDirectory(JSON.stringify(FILE));
  const options = { haDirectory: made.path, node: "master" };
  const loaded = runningBy(loadConfig(machine, { ...options, facts: seedMachine() }) as never);
  for (const key of everyKey(machine.installation).filter(
    (one) => !/^(authentication|security\.mode)/.test(one),
  )) {
    const path = key.replace("nodes.NODE", "nodes.master").replace("groups.GROUP", "groups.web").split(".");
    const running = { ...loaded, systoleYamlText: JSON.stringify(withValue(FILE, path)) };
    const { differences } = planOf(
      await examine(machine, { options, running }, seedMachine()),
      loaded.model,
      { status: sampleStatus } as never,
      false,
    );
    const [found] = differences ?? [];
    expect([key, ...(differences ?? [])]).toMatchObject([
      key,
      { path: path.slice(0, found?.path.length), cost: expect.stringMatching(/restarts|keep running/) },
    ]);
  }
});
