import { LOCAL_FILES } from "@systole/core/files";
import { expect, it } from "vitest";
import { seedMachine } from "../../testkit/seed-files.js";
import { selfName } from "./self-name.js";

it.each([
  ["Alpha", ["10.0.0.2"], "alpha"],
  ["ip-10-0-0-2", ["10.0.0.2"], "bravo"],
  ["ip-10-0-0-2", ["10.0.0.1", "10.0.0.2"], "ip-10-0-0-2"],
  ["stranger", [], "stranger"],
])("the host %s with the addresses %j is the node %s", (hostname, own, expected) => {
  const facts = seedMachine({
    hostname: () => hostname,
    hasAddress: (one) => own.some((held) => held === one),
  });
  const nodes = { alpha: ["10.0.0.1"], Bravo: ["10.0.0.2"] };
  expect(selfName(LOCAL_FILES, "/nowhere", undefined, facts, nodes).name).toBe(expected);
});
