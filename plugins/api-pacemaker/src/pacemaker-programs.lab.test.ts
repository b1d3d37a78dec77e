// Tests the programs that ask Pacemaker's daemons, and constraints, failures and the socket. Pacemaker cannot run these on a file for comparison.
import { existsSync } from "node:fs";
import { mkdtemp, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { constraint, shell, TestCluster } from "./testing/test-cluster.js";

let test: TestCluster;
let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), "systole-programs-"));
  test = new TestCluster();
});
afterEach(() => rm(directory, { recursive: true }));

const output = async (line: string): Promise<string> => (await test.run(line)).stdout;

it.each([
  ["crm_node -n", /^alpha\n$/, 0],
  ["crm_node -l -p", /^alpha bravo \n$/, 0],
  ["crm_node -l", /^\d+ alpha member\n\d+ bravo member\n\d+ charlie lost\n$/, 0],
  ["crm_node --quorum -VVV", /^1\n$/, 0],
  ["crmadmin -t 100ms -S bravo", /: ok\n$/, 0],
  ["crmadmin -S charlie", /^$/, 124],
  ["crm_failcount -r db -N bravo -q", /^2\n$/, 0],
  ["attrd_updater -n a -Q", /^$/, 78],
  ["attrd_updater -p -n a -U 1; attrd_updater -n a -Q", /^name="a" host="alpha" value="1"\n$/, 0],
  ["attrd_updater -n a -U 1; attrd_updater -n a -Q -N bravo", /^name="a" host="bravo" value=""\n$/, 0],
  ["crm_attribute -l reboot -n constructor", /^$/, 105],
])("%s", async (line, stdout, exitCode) => {
  expect(await test.run(line)).toMatchObject({ stdout: expect.stringMatching(stdout), exitCode });
});

it("a node that waits for its fence is unclean, and one that is frozen has no quorum", async () => {
  const fencing = [{ node: "charlie", why: "", phase: "under-way", waitsFor: "", failures: 0 }] as const;
  const isolation = { policy: "freeze", rule: "frozen", serves: true, why: "", quorum: [] } as const;
  test.cluster.situation = { ...test.cluster.situation, fencing, isolation };
  expect(await output("crm_mon -X")).toMatch(/name="charlie".* unclean="true" expected_up="true"/);
  expect(await output("crm_node -q")).toBe("0\n");
});

it("a delayed attribute changes when the delay has passed since its first change, unless it has changed back", async () => {
  const score = () => test.attributes.view().reboot["alpha"]?.["pingd"];
  await test.run("attrd_updater -n pingd -v 1 -d 5s; attrd_updater -n pingd -v 0 -d 5s");
  await test.clock.advance(4000);
  await test.run("attrd_updater -n pingd -v 1 -d 5s");
  await test.clock.advance(4000);
  expect(score()).toBe("1");
  await test.run("attrd_updater -n pingd -v 2 -d 5s");
  await test.clock.advance(4000);
  expect(await output("attrd_updater -n pingd -v 3 -d 5s; attrd_updater -n pingd -Q")).toContain('value="3"');
  expect(score()).toBe("1");
  await test.clock.advance(1000);
  expect(score()).toBe("3");
});

it("a ban does not wait for its consequences", async () => {
  await test.run("crm_resource -B -r db -N bravo -Q");
  const change = { kind: "wish", wish: { kind: "ban", group: "data", node: "bravo" } };
  expect(test.cluster.requested).toEqual([{ kind: "record", change, recordOnly: true }]);
});

it("a write that the cluster refuses fails with its reason", async () => {
  test.attributes.refusal = "there is no quorum";
  expect(await test.run("crm_master -v 1")).toMatchObject({
    exitCode: 1,
    stderr: "crm_master: there is no quorum\n",
  });
});

it.each(["crm_attribute -n fact -v 1", "crm_resource -B -r db -N bravo -Q"])(
  "%s exits with 124 if it may still take effect",
  async (line) => {
    const unknown = async () => ({ ok: false, reason: "no majority has answered", mayStillHappen: true });
    test.attributes.write = unknown;
    test.cluster.request = unknown;
    expect(await test.run(line)).toMatchObject({ exitCode: 124 });
  },
);

it.each([
  "crm_simulate -Ls",
  "crm_mon -1",
  "crm_attribute -N alpha -z -n cpu -v sesame",
  "crm_attribute -N alpha -n standby -v sesame",
  "crm_resource -r db -p password -v sesame",
  "cibadmin -Q --xpath '//node[last()]'",
  `cibadmin -C -X '<rsc_location id="x" rsc="db" node="alpha" score="1"/>'`,
])("%s fails, and operators are told", async (line) => {
  expect(await test.run(line)).toMatchObject({
    exitCode: 3,
    stderr: expect.stringContaining("does not support"),
  });
  const [program] = line.split(" ");
  const [sentence] = test.problems.reported.values();
  expect(sentence).toContain(`the agent of db has called \`${program}`);
  expect(sentence).not.toContain("sesame");
});

describe("a constraint", () => {
  const banned = () =>
    test.cluster
      .view()
      .record?.wishes.map(({ node, role }) => `${node} ${role}`)
      .toSorted();
  const place = (text: string) => test.run(`cibadmin --modify --allow-create -o constraints -X '${text}'`);
  const remove = (id: string) => test.run(`cibadmin -D -X '<rsc_location rsc="data-clone" id="${id}"/>'`);

  it("bans the promotion on the other nodes until no constraint needs that", async () => {
    await place(constraint("r0", "alpha"));
    await place(constraint("r1", "alpha", "bravo"));
    expect(banned()).toEqual(["bravo promoted", "charlie promoted"]);
    await remove("r0");
    expect(banned()).toEqual(["charlie promoted"]);
    await place(constraint("r1", "alpha", "charlie"));
    expect(banned()).toEqual(["bravo promoted"]);
    await remove("r1");
    expect(banned()).toEqual([]);
    expect(test.attributes.view().cluster).toEqual({});
  });

  it("is gone when an operator has cleared its bans", async () => {
    await place(constraint("r0", "alpha"));
    test.cluster.setWishes([]);
    expect(await output("cibadmin -Q -o constraints")).toBe("<constraints/>\n");
  });

  it("fails if this node is banned itself", async () => {
    test.cluster.setWishes([{ kind: "ban", group: "data", node: "alpha", role: "promoted" }]);
    expect((await place(constraint("r0", "alpha"))).exitCode).toBe(103);
  });

  it("is placed by a patch from a copy, unless the record has changed since", async () => {
    const edit = `CIB_file=new cibadmin --replace -o constraints -X '${constraint("r0", "alpha", "bravo")}'`;
    await test.run(`cd ${directory}; cibadmin -Q | tee old > new; ${edit}; crm_diff -o old -n new > patch`);
    expect(banned()).toBeUndefined();
    const patch = async () => (await test.run(`cibadmin --patch --xml-pipe < ${directory}/patch`)).exitCode;
    expect(await patch()).toBe(0);
    expect(banned()).toEqual(["charlie promoted"]);
    expect(await patch()).toBe(103);
  });
});

describe("the configured directory", () => {
  it("serves callers without an environment, for its owner only, until the plugin stops", async () => {
    const place = join(directory, "programs");
    const { programs } = new TestCluster(place);
    await programs.start();
    expect((await shell(`env -i ${place}/crm_node -n`, {})).stdout).toBe("alpha\n");
    expect((await stat(join(place, "socket"))).mode & 0o777).toBe(0o600);
    await shell(`cp -a ${place} ${directory}/stale`, {});
    await programs.stop();
    expect(existsSync(place)).toBe(false);
    expect((await shell(`${directory}/stale/crm_node -n`, {})).exitCode).toBe(102);
  });

  it("is left to the daemon that uses it", async () => {
    const place = join(directory, "programs");
    const [first, second] = [new TestCluster(place), new TestCluster(place)];
    await first.programs.start();
    await second.programs.start();
    await second.run("attrd_updater -n a -U 2");
    await second.programs.stop();
    expect((await first.run("attrd_updater -n a -Q")).exitCode).toBe(78);
    await first.programs.stop();
  });
});
