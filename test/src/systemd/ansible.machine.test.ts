// The playbook of docs/recipes/ansible.md, run by Debian's Ansible over ssh.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { documented } from "../lab-kit/page-steps.js";
import { bootThree, explainFailures, type Three } from "./guide.js";
import { Site } from "./site.js";
import { healthy } from "./web-cluster.js";

const GUIDE = "docs/recipes/ansible.md";

let site: Site;
let all: Three;

/** Resolves to the number of changed tasks of each machine. */
async function play(): Promise<number[]> {
  const hosts = all.map(({ address }) => address).join();
  const said = await all[0].must(
    `LC_ALL=C.UTF-8 ANSIBLE_HOST_KEY_CHECKING=false ansible-playbook -i ${hosts} play.yml </dev/null 2>&1 | cat`,
  );
  expect(said).not.toMatch(/(failed|unreachable)=[1-9]/);
  return [...said.matchAll(/ changed=(\d+)/g)].map(([, count]) => Number(count));
}

beforeAll(async () => {
  site = await Site.open();
  all = await bootThree(site);
  await Promise.all(all.map((machine) => machine.install("nginx", "openssh-server", "python3")));
  const [alpha] = all;
  await alpha.install("ansible-core", "curl");
  const key = await alpha.must(
    "mkdir -p .ssh && ssh-keygen -qt ed25519 -N '' -f .ssh/id_ed25519 && cat .ssh/*.pub",
  );
  for (const machine of all) await machine.write("/root/.ssh/authorized_keys", key);
  await alpha.write("/root/play.yml", documented(GUIDE, "play"));
  await alpha.write("/root/systole.yaml", documented(GUIDE, "file"));
});
afterAll(() => site.close());
explainFailures(() => all);

it("makes a cluster, and changes nothing the second time", async () => {
  expect(await play()).not.toContain(0);
  await Promise.all(all.map(healthy));
  expect(await play()).toEqual([0, 0, 0]);
});

it("changes a group and the deadtime on all nodes at once, and nothing the second time", async () => {
  await all[0].must(
    "sed -i 's/deadtime: 8s/deadtime: 9s/; s|, nginx]|, nginx, 192.0.2.11/24]|' systole.yaml",
  );
  expect(await play()).not.toContain(0);
  await all[0].must("curl -fsS http://192.0.2.11/");
  for (const machine of all) expect(await machine.must("systole plan")).toContain("Nothing to do");
  await Promise.all(all.map(healthy));
  expect(await play()).toEqual([0, 0, 0]);
});

it("leaves no token open, and none in a log", async () => {
  expect(await all[0].must("ss -Hltn sport 694")).toBe("");
  for (const machine of all)
    expect(await machine.must("journalctl -o cat")).not.toMatch(/stdin=[0-9a-f]{32}/);
});

it("lets a replaced machine join again", async () => {
  const [alpha, bravo] = all;
  await bravo.must("systemctl stop systole");
  await alpha.must("systole node replace bravo");
  expect(await play()).toEqual([0, 2, 0]);
  await Promise.all(all.map(healthy));
});
