// Tests the question to each agent whether its resource could run on this machine.
import { chmodSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { type HaDirectory, loadedFrom, makeHaDirectory } from "../../testkit/seed-files.js";
import { agentRefusals } from "./plugin-problems.js";

const HA_RESOURCES = `master 10.0.0.1 nginx::/no/such.conf
cluster1 10.0.0.2 disk nginx::/on/the/disk.conf nginx::/no/such.conf
`;
let made: HaDirectory;

beforeEach(() => {
  made = makeHaDirectory({ haresources: HA_RESOURCES });
  made.write("resource.d/disk", "#!/bin/sh\n");
  chmodSync(join(made.path, "resource.d/disk"), 0o755);
});

it(
  "asks once for each resource, and allows for a missing file that an earlier resource of the group may provide",
  { timeout: 60_000 },
  async () => {
    const { draft, problems } = loadedFrom(made);
    expect(problems).toEqual([]);
    if (draft === undefined) throw new Error("no model");
    const refusals = (await agentRefusals(machine, draft, "configured")).filter(({ resource }) =>
      resource.startsWith("nginx"),
    );
    const isRoot = process.getuid?.() === 0;
    expect(refusals).toMatchObject([
      { resource: "nginx::/no/such.conf", mayPass: !isRoot },
      { resource: "nginx::/on/the/disk.conf", mayPass: true },
    ]);
  },
);
