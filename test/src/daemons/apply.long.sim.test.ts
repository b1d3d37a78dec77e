// `systole apply`, `add` and `remove` change groups on all nodes or on none, and the first group loses no request.
import { expect, it } from "vitest";
import { pageText } from "../lab-kit/page-steps.js";
import { expectNoLoss } from "./client.js";
import { joined } from "./clusters.js";
import { installScript } from "./machine/scripts.js";
import { replace, start, stop, textOf } from "./operator.js";
import { ask, DONE, failed, refused, saying, UNCHANGED } from "./results.js";
import { ADDRESS, YAML } from "./simulated-daemons.js";

const NEW = "/etc/ha.d/new.yaml";
const SECOND = "192.0.2.21";
const MARK = `add --address ${SECOND} --service mark::shop`;
/** The block of docs/guides/change-the-configuration.md below the comment `mark`. */
const documented = (mark: string) =>
  new RegExp(`<!-- ${mark} -->\n\`\`\`\\w+\n([^]*?)\`\`\``).exec(
    pageText("docs/guides/change-the-configuration.md"),
  )?.[1] ?? `nothing marked ${mark}`;

async function three() {
  const site = await joined(3, (one) => installScript(one, "mistaken", ["start", "stop"]));
  expectNoLoss(site.cluster, "alpha");
  return { ...site, before: textOf(site.alpha) };
}

it("refuses a file that one node cannot use, and gives it to a node that was off, as the manual shows", async () => {
  const { cluster, alpha, bravo, charlie, before, read, allHave, settled } = await three();
  const after = before.replace(/^ +warm: .*\n/m, "").replace(/^(?=sync:)/m, documented("added"));
  for (const one of [alpha, bravo]) installScript(one, "exporter");
  bravo.write(NEW, after);
  expect(await bravo.systole(`plan ${NEW}`)).toMatchObject({ code: 2, out: documented("plan") });
  const line = after.split("[exporter]")[0]?.split("\n").length;
  const err = documented("refused").replace(/:\d+:/, `:${line}:`);
  expect(await bravo.systole(`apply ${NEW}`)).toMatchObject({ code: 1, err });
  expect(read()).toEqual([before, before, before]);
  await settled("web alpha");
  await stop(charlie);
  expect(await bravo.systole(`apply ${NEW}`)).toEqual({
    code: 0,
    err: "",
    out: saying(documented("applied")),
  });
  await settled("web alpha, metrics bravo", [alpha, bravo]);
  for (const one of [alpha, bravo])
    expect([textOf(one), one.read(`${YAML}.former`)]).toEqual([after, before]);
  await alpha.must("plan");
  installScript(charlie, "exporter");
  await start(charlie);
  await settled("web alpha, metrics bravo");
  await allHave(after);
  expect(cluster.events("resource.started").map(({ machine }) => machine)).not.toContain("charlie");
  alpha.write(YAML, before);
  expect(await alpha.systole("reload")).toMatchObject({
    code: 1,
    err: saying("`systole apply` applies them on every node"),
  });
  await settled("web alpha, metrics bravo");
});

it("undoes a new resource that neither starts nor stops, or keeps it with --no-undo and takes the correction", async () => {
  const { bravo, before, allHave, settled } = await three();
  const mistaken = textOf(replace(bravo, /(?<=resources: \[.*nginx)/, ", mistaken"));
  expect(await ask(bravo, "apply")).toMatchObject(failed(""));
  await settled("web alpha");
  await allHave(before);
  expect(bravo.read(`${YAML}.former`)).toBe(mistaken);
  replace(bravo, /(?<=resources: \[.*)nginx/, "mistaken, nginx");
  expect(await ask(bravo, "apply --no-undo")).toMatchObject(failed("stays", 124));
  await replace(bravo, "mistaken, ", "").must("apply");
  await settled("web alpha");
});

it("undoes rules that leave a group no node, unless it is told not to", async () => {
  const { alpha, all, settled } = await three();
  for (const one of all) installScript(one, "exporter");
  await replace(alpha, /^(?=sync:)/m, documented("added")).must("apply");
  const nowhere = textOf(alpha).replace("[exporter] }", "[exporter], never: [bravo, charlie] }");
  alpha.write(NEW, nowhere);
  expect(await ask(alpha, `apply ${NEW}`)).toMatchObject(failed(""));
  await settled("web alpha, metrics bravo");
  alpha.write(NEW, nowhere);
  await alpha.systole(`apply --no-undo ${NEW}`);
  expect(textOf(alpha)).toBe(nowhere);
  await alpha.must(`apply ${YAML}.former`);
  await settled("web alpha, metrics bravo");
});

it("adds and removes an address, and a group with the constraint that another node has applied, each once", async () => {
  const { cluster, alpha, bravo, charlie, all, before, allHave } = await three();
  const holders = () => all.filter(({ card }) => card.has(SECOND)).map(({ name }) => name);
  expect([await ask(bravo, `add --address ${SECOND}`), holders()]).toMatchObject([DONE, ["alpha"]]);
  await allHave(before.replace(`${ADDRESS}/24`, `$&, ${SECOND}/24`));
  expect([await ask(charlie, `remove ${SECOND}`), holders()]).toMatchObject([DONE, []]);
  await allHave(before);
  for (const one of all) installScript(one, "mark");
  expect([await ask(alpha, MARK), holders().length, await ask(bravo, MARK)]).toMatchObject([
    DONE,
    1,
    UNCHANGED,
  ]);
  await cluster.until(() => textOf(bravo).includes("mark"));
  bravo.write(NEW, `${textOf(bravo)}constraints:\n  - { start: mark, after: web }\n`);
  await bravo.must(`apply ${NEW}`);
  for (const result of [DONE, UNCHANGED]) expect(await ask(charlie, "remove mark")).toMatchObject(result);
  await allHave(before);
});

it("changes nothing for a missing or failing service, a taken address, a file without groups, or another edit", async () => {
  const { alpha, bravo, charlie, before, read, allHave } = await three();
  for (const one of [alpha, bravo]) installScript(one, "mark");
  alpha.write(NEW, before.replace(/^groups:.*/ms, ""));
  for (const [line, result] of [
    [MARK, refused("charlie")],
    [`add --address ${SECOND} --service mistaken`, refused("")],
    ["add --address 192.0.2.4", failed("has 192.0.2.4;")],
    [`apply ${NEW}`, failed("no `groups`")],
  ] as const) {
    expect(await ask(alpha, line)).toMatchObject(result);
    await allHave(before);
  }
  installScript(charlie, "mark");
  const edited = textOf(replace(alpha, "192.0.2.3", "192.0.2.53"));
  expect([await ask(alpha, MARK), ...read()]).toMatchObject([refused(""), edited, before, before]);
});

it("keeps a node alive whose disk hangs, which uses the change and writes its file later", async () => {
  const { cluster, alpha, bravo, deaths } = await joined(2);
  alpha.disk.hangs = true;
  const applied = replace(bravo, ADDRESS, SECOND).systole("apply");
  await cluster.until(() => alpha.card.has(SECOND));
  await cluster.pass(10_000);
  expect(deaths()).toEqual([]);
  alpha.disk.hangs = false;
  await applied;
  await cluster.until(() => textOf(alpha).includes(SECOND));
});

it("delays no change for a disk that hangs, if there is a majority without it", async () => {
  const { cluster, alpha, bravo } = await joined(3);
  await replace(bravo, /^(?=sync:)/m, `  api: { resources: [${SECOND}/24], prefer: [bravo] }\n`).must(
    "apply",
  );
  await alpha.must("reload");
  alpha.disk.hangs = true;
  for (const host of [22, 23]) await replace(bravo, /\.2\d\//, `.${host}/`).must("apply");
  alpha.disk.hangs = false;
  await cluster.until(() => textOf(alpha).includes(".23/"));
});
