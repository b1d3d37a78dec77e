import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { NodeClock, NodeProcesses } from "@systole/core/node";
import type { ReplicaNetwork } from "@systole/sdk";
import { RecordingLogger } from "@systole/sdk/testkit";
import { expect, it, onTestFinished } from "vitest";
import { isAccessKept, keepAccess, restoreAccess } from "./access.js";
import { rulesIn, whyOpened } from "./exposure.js";
import { Installation, pathsOf } from "./installation.js";
import { listenAddresses } from "./listen.js";

const { signal } = new AbortController();
const NETWORKS = ["127.0.0.1/8", "::1/128", "192.0.2.1/24", "2001:db8::1/64"];

/** Its `postgres` says that the file of each setting is in the data directory, and has the setting's name. */
function installation(): Installation {
  const data = mkdtempSync(join(tmpdir(), "systole-access-"));
  onTestFinished(() => rmSync(data, { recursive: true }));
  writeFileSync(join(data, "postgres"), '#!/bin/sh\necho "$4/$2"', { mode: 0o755 });
  const parameters = { data, programs: data, user: userInfo().username };
  const host = { processes: new NodeProcesses(), clock: new NodeClock(), log: new RecordingLogger() };
  return new Installation(pathsOf({ parameters, parameterFiles: { password: "" } }), host);
}

it.each([
  ["localhost", "localhost,192.0.2.1,2001:db8::10"],
  ["", "192.0.2.1,2001:db8::10"],
  ["*", "*"],
  ["0.0.0.0", "0.0.0.0,2001:db8::10"],
  [" 192.0.2.1, 2001:DB8:0::10", "192.0.2.1,2001:DB8:0::10"],
])("adds only the cluster's addresses to listen_addresses = '%s'", (own, all) => {
  expect(listenAddresses(own, ["192.0.2.1", "2001:db8::10", "192.0.2.1"])).toBe(all);
});

it.each([
  ["host all all 0.0.0.0/0 trust", "localhost,192.0.2.1", true],
  ["host all all 0.0.0.0 0.0.0.0 trust", "localhost", true],
  ['host "a b", c all \\\n all "trust" # all', "localhost", true],
  ["host all all samenet ident", "localhost", true],
  ["host all all ::/0 trust", "0.0.0.0", true],
  ["host all all 192.0.0.0/8 trust", "localhost", true],
  ["hostssl all all 192.0.2.0/24 trust", "*", true],
  ["hostnossl all all 192.0.2.0/24 reject", "*", true],
  ["host all all 0.0.0.0/0 trust", "*", false],
  ["host all all 0.0.0.0/0 trust", "0.0.0.0", false],
  ["host all all 0.0.0.0/0 scram-sha-256 # trust", "localhost", false],
  ["host all all 192.0.2.0 255.255.255.0 trust", "localhost", false],
  ["host all all 127.0.0.1/32 trust\nhost all all ::1/128 trust\nlocal all all trust", "localhost", false],
  ["# host all all all trust", "localhost", false],
])("%j with listen_addresses = '%s' and without TLS is refused: %s", async (text, listens, isRefused) => {
  const here = installation();
  const { data } = here.paths;
  mkdirSync(join(data, "rules"));
  writeFileSync(join(data, "hba_file"), "include_dir rules\n");
  writeFileSync(join(data, "rules/own.conf"), text);
  const rules = await rulesIn(here, join(data, "hba_file"));
  expect(rules.some((rule) => whyOpened(rule, { listens, hasTls: false, networks: NETWORKS }))).toBe(
    isRefused,
  );
});

it("admits its roles only from the nodes, before any rule of the operator", async () => {
  const here = installation();
  const file = join(here.paths.data, "hba_file");
  const rule = "host all,replication all all trust\n";
  const admitted = () =>
    readFileSync(file, "utf8")
      .match(/\S+(?= scram| reject| trust)/g)
      ?.join(" ");
  const keep = async (change: Partial<ReplicaNetwork>) => {
    const known = { own: ["192.0.2.1"], peers: [], peerSources: [], virtual: ["192.0.2.10"] };
    here.network.known = { ...known, hasEarlierRelease: false, ...change };
    if (!(await isAccessKept(here, file))) await keepAccess(here, signal);
    return admitted();
  };
  writeFileSync(file, rule);
  // Beside a 1.2 node, and until each node has said what it runs.
  expect(await keep({ hasEarlierRelease: true })).toBe("all all");
  expect(await keep({ hasEarlierRelease: undefined })).toBe("all all");
  expect(await keep({ peers: ["2001:DB8::2", "bravo"], peerSources: ["192.0.2.3"] })).toBe(
    "192.0.2.1/32 192.0.2.3/32 2001:db8::2/128 all all",
  );
  expect(await keep({ hasEarlierRelease: undefined })).toBe("192.0.2.1/32 all all");
  const kept = readFileSync(file, "utf8");
  expect(kept).toContain("host all,replication systole,systole_replication all reject\n");
  writeFileSync(file, rule + kept.replace(rule, ""));
  await keep({});
  expect(readFileSync(file, "utf8")).toBe(kept);
  // A standby leaves the lines as `sync` has brought them.
  here.network.known = { ...(here.network.known as ReplicaNetwork), peers: ["192.0.2.4"] };
  await restoreAccess(here, signal);
  expect(readFileSync(file, "utf8")).toBe(kept);
});
