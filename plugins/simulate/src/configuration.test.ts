// Tests that a cluster with encrypted packets can be simulated on one of its nodes.
import { join } from "node:path";
import { SecretKey } from "@systole/sdk/internal/node-keys";
import { KeyDirectory } from "@systole/sdk/internal/key-directory";
import { beforeEach, expect, it } from "vitest";
import { machine } from "../../../daemon/src/testkit/real-machine.js";
import { makeHaDirectory, seedMachine } from "../../../daemon/src/testkit/seed-files.js";
import { temporaryDirectory } from "../../../daemon/src/testkit/temporary-directory.js";
import { readConfiguration } from "./simulate.js";
import { settingOf } from "./simulated-cluster.js";

let path: string;

beforeEach(() => {
  path = temporaryDirectory();
});

it("simulates a cluster with mode `enforce` without the secret keys of the other nodes, and says so", async () => {
  const directory = new KeyDirectory(join(path, "keys"));
  for (const name of ["master", "cluster1"]) {
    const key = SecretKey.generate();
    await directory.writePublic(name, [key.public]);
    if (name === "master") await directory.writeSecret(name, [key]);
  }
  const yaml = `security: { mode: enforce, keys: ${directory.path} }\n`;
  const made = makeHaDirectory({ authkeys: undefined, "systole.yaml": yaml });
  const configuration = await readConfiguration(machine, { haDir: made.path }, seedMachine());
  if (!configuration.ok) throw new Error(configuration.problems.map(({ message }) => message).join("; "));
  const { assumptions, stage } = settingOf(configuration.nodes, configuration.signs, 500);
  expect(assumptions.join("; ")).toContain("the nodes accept each other's keys");
  const { cluster } = stage(1);
  for (const name of cluster.names) cluster.start(name);
  cluster.until(() => cluster.serving("nginx").length === 1 && cluster.stable(), 60_000, "served");
  expect(cluster.view("cluster1").nodes.find(({ name }) => name === "master")?.state).toBe("active");
});
