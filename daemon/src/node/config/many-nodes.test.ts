// Tests the largest possible cluster: one `unicast` sends to a hundred nodes.
import { expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { makeWholeDirectory, seedMachine } from "../../testkit/seed-files.js";
import { loadConfig } from "../../testkit/load-config.js";

const OTHERS = Array.from({ length: 99 }, (_, index) => `n${index + 1}`);

it("configures a hundred nodes with membership-swim and one unicast", () => {
  const nodes = OTHERS.map((name, index) => `  ${name}: { address: 192.0.2.${index + 101} }\n`).join("");
  const made = makeWholeDirectory(`nodes:
  master: { address: 192.0.2.1 }
${nodes}media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { env: HA_KEY } }
plugins: [{ use: membership-swim }]
membership: swim
groups: { front: { resources: [192.0.2.250/24/eth0], prefer: [master] } }
`);
  const environment = { HA_KEY: "from-env" };
  const { model, problems } = loadConfig(machine, {
    haDirectory: made.path,
    facts: seedMachine(),
    environment,
  });
  expect(problems).toEqual([]);
  expect(model?.providers.membership).toBe("swim");
  const udp = model?.plugins.find(({ use }) => use === "transport-udp")?.with as {
    readonly media: readonly { readonly node: string }[];
  };
  expect(udp.media.map(({ node }) => node)).toEqual(OTHERS);
});
