// Tests that the conversion of Pacemaker's rules keeps each of them, or disables what depends on it.
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { convertTexts } from "../../testkit/foreign-files.js";

interface Result {
  readonly text: string;
  readonly groups?: Readonly<Record<string, { readonly resources: readonly string[] }>>;
  readonly constraints?: readonly object[];
}

function converted(source: string): Result {
  const text = convertTexts([source]).files[0]?.text ?? "";
  expect(text).not.toContain("will refuse");
  return { ...(parse(text) as object), text };
}

const PRIMITIVES = "primitive a Dummy\nprimitive b Dummy\nprimitive c Dummy\n";
const crm = (lines: string): Result => converted(`${PRIMITIVES}property stonith-enabled=false\n${lines}`);
const cib = (resources: string, constraints: string): Result =>
  converted(`<cib><configuration><crm_config><cluster_property_set><nvpair name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
    <resources>${resources}</resources><constraints>${constraints}</constraints></configuration></cib>`);
const primitive = (id: string, inner = ""): string =>
  `<primitive id="${id}" class="ocf" provider="heartbeat" type="Dummy">${inner}</primitive>`;

describe("a resource that cannot run safely is disabled, and so are the resources that need it", () => {
  it.each([
    [
      "group g a b\nprimitive d Dummy meta target-role=Stopped\norder x inf: d b\ncolocation y inf: c g",
      "a",
      "c: it needs b",
    ],
    [
      "group g a meta target-role=Stopped\norder x inf: g b\norder y 0: b c",
      "c",
      "g: its target-role is Stopped",
    ],
    ["group g a meta is-managed=false\ncolocation x -inf: b g", "b c", "g: it is unmanaged"],
    ["property maintenance-mode=true", "", "a: the cluster is in maintenance-mode"],
    ["clone k a meta clone-max=0\norder x inf: k b", "c", "k: its clone has no instances"],
    [
      "location x a rule -inf: date lt 2030-01-01\nlocation y b rule 10: date lt 2030-01-01",
      "b c",
      "a: a rule that keeps it from nodes",
    ],
    ["order x inf: bundle a", "b c", "a: it needs bundle, which was left out"],
    ["group g a b\nlocation x a -inf: alpha\nlocation y b -inf: bravo", "a c", "b: no node may run it"],
    [
      "location x a -inf: alpha\nlocation y b -inf: bravo\ncolocation z inf: b a",
      "a c",
      "b: a and b must be together",
    ],
    ["order x inf: a b\norder y inf: b a", "c", "that is a circle"],
    ["group g a b c\ncolocation x -inf: a b", "a", "b: it must be apart from a"],
    [
      "node alpha attributes rack=1\ncolocation x -inf: b a node-attribute=rack",
      "a c",
      "b: nodes without rack",
    ],
    ["rsc_ticket x site: a b loss-policy=stop", "c", "b: it needs a ticket"],
    [
      "primitive d Dummy params 2: rule #uname eq alpha state=1 params 1: state=2",
      "a b c",
      "d: some of its parameters",
    ],
  ])("%j", (lines, running, why) => {
    const { groups = {}, text } = crm(lines);
    expect(
      Object.values(groups)
        .flatMap(({ resources }) => resources)
        .toSorted()
        .join(" "),
    ).toBe(running);
    expect(text).toContain(why);
  });

  it("as without a ticket, without parameters that depend on the node, or without the fencing that is required", () => {
    const perNode =
      '<instance_attributes><rule><expression attribute="#uname" operation="eq" value="alpha"/></rule></instance_attributes>';
    const { groups } = cib(
      primitive("a") + primitive("b", perNode) + primitive("c"),
      '<rsc_ticket rsc="a" ticket="t"/>',
    );
    expect(Object.keys(groups ?? {})).toEqual(["c"]);
    const unfenced = converted(
      `${PRIMITIVES}primitive d Dummy meta requires=quorum\nproperty stonith-enabled=true`,
    );
    expect(Object.keys(unfenced.groups ?? {})).toEqual(["d"]);
  });
});

it.each([
  [
    "location x a rule -inf: not_defined pingd or pingd lte 0",
    { a: { rules: [{ never: "not defined pingd or pingd <= 0" }] } },
  ],
  ["location x a rule pingd: defined pingd", { a: { rules: [{ score: "pingd", if: "defined pingd" }] } }],
  [
    "location x a rule up: #uname eq alpha",
    { a: { rules: [{ score: "up", if: "node = alpha" }, { never: "node = alpha and not defined up" }] } },
  ],
  [
    "location x /^[ab]$/ 5: bravo\nlocation y /!^[ab]$/ 7: bravo",
    {
      a: { prefer: { bravo: 5 } },
      b: { prefer: { bravo: 5 } },
      c: { prefer: { bravo: 7 } },
    },
  ],
  ["tag t: a b\nlocation x t -inf: bravo", { a: { never: ["bravo"] }, b: { never: ["bravo"] } }],
  [
    "property symmetric-cluster=false\nlocation x a 0: alpha\nlocation y a rule 0: rack eq r1",
    { a: { rules: [{ never: "not (node = alpha or rack = r1)" }] } },
  ],
  [
    "ms m a\nlocation x m rule $role=Master -inf: #uname ne alpha",
    { m: { promotable: { never: ["bravo"] } } },
  ],
  [
    "ms m a\nlocation x m -50: bravo\nlocation y m rule $role=Master 100: #uname eq bravo",
    { m: { prefer: { bravo: -50 }, promotable: { prefer: { bravo: 100 } } } },
  ],
  ["ms m a meta promoted-max=0", { m: { promotable: { promoted: 0 } } }],
  ["ms m a meta target-role=Slave", { m: { promotable: { promoted: 0 } } }],
  [
    "ms m a\ngroup g b meta target-role=Stopped\norder x inf: g:start m:promote",
    { m: { promotable: { promoted: 0 } } },
  ],
  [
    "ms m a meta globally-unique=true clone-node-max=2 promoted-max=2 promoted-node-max=2",
    { m: { promotable: { promoted: 2, "per-node": 2 } } },
  ],
])("keeps the placement %j", (lines, groups) => {
  expect(crm(lines).groups).toMatchObject(groups);
});

it.each([
  ["clone k a\nclone l b\norder x inf: k l", [{ start: "l", after: "k", copies: 1 }]],
  ["clone k a\nclone l b meta interleave=true\norder x inf: k l", [{ start: "l", after: "k" }]],
  ["clone k a meta clone-min=2\norder x inf: k b", [{ start: "b", after: "k", copies: 2 }]],
  ["order x inf: [ a b ] c", ["a", "b"].map((after) => ({ start: "c", after, "one-of": "set-1" }))],
  [
    "ms m a\nms n b\ncolocation x inf: n:Master m:Master",
    [{ together: ["m", "n"], role: "promoted", for: "promotion" }],
  ],
  ["ms m a\norder x inf: b:start m:promote", [{ start: "m", after: "b", for: "promotion" }]],
  ["colocation x -inf: b a\ncolocation y -inf: a b", [{ apart: ["b", "a"] }]],
  ["order x Serialize: ( a b )", [{ start: "b", after: "a", score: 1 }]],
  ["primitive f stonith:fence_xvm\norder x inf: a f b", [{ start: "b", after: "a" }]],
  [
    "group g a c\norder x inf: a b c",
    [
      { together: ["g", "c"] },
      { start: "c", after: "g" },
      { start: "b", after: "g" },
      { start: "c", after: "b" },
    ],
  ],
])("keeps the constraint %j", (lines, constraints) => {
  expect(crm(lines).constraints).toEqual(constraints);
});

it("carries over what replicated databases need, without a comment", () => {
  const result = crm(`primitive p ocf:pacemaker:ping
primitive ip IPaddr2 params ip=192.0.2.10
primitive db pgsql params reppassword=Xq9Zv7Kp op monitor interval=16s role=Slave op monitor interval=15s role=Master op promote timeout=30s op demote timeout=120s
ms m db meta notify=true interleave=true
property node-health-strategy=only-green
order up inf: m:promote ip:start
order down inf: m:demote ip:stop symmetrical=false`);
  expect(result).toMatchObject({
    defaults: { health: { yellow: "never" } },
    resources: {
      p: { agent: "ocf:pacemaker:ping" },
      db: {
        parameters: { reppassword: { file: "/etc/ha.d/db.reppassword.secret" } },
        monitor: { every: "16s", promoted: "15s" },
        timeouts: { promote: "30s", demote: "120s" },
      },
    },
  });
  // A comment about a setting quotes its place.
  expect(result.text).not.toMatch(/TODO.*\n#   file1/);
});

it("keeps a resource on the nodes of its exclusive constraints, and reads the score and direction of a set", () => {
  const { groups, constraints } = cib(
    primitive("a") + primitive("b"),
    `<rsc_location rsc="a" node="alpha" score="0" resource-discovery="exclusive"/>
    <rsc_colocation score="INFINITY"><resource_set score="5" ordering="listed"><resource_ref id="a"/><resource_ref id="b"/></resource_set></rsc_colocation>`,
  );
  expect([groups?.["a"], constraints]).toMatchObject([
    { never: ["bravo"] },
    [{ together: ["b", "a"], score: 5 }],
  ]);
});

it.each([
  ["  resource 'a' depends on ticket 't'", "  resource pattern '^b' avoids node 'alpha' with score INFINITY"],
  [
    "  a loss-policy=stop ticket=t (id:x)",
    "  Resource pattern: ^b\n    Disabled on: alpha (score:-INFINITY)",
  ],
  [
    "  Resource Sets:\n    set a setoptions ticket=t",
    "  Resource: b\n    Disabled on: alpha (score:-INFINITY)",
  ],
])("reads tickets and bans in the text of pcs: %j", (ticket, ban) => {
  const resources = ["a", "b"].map((id) => ` Resource: ${id} (class=ocf provider=heartbeat type=Dummy)\n`);
  const { groups } = converted(
    `Resources:\n${resources.join("")}Location Constraints:\n${ban}\nTicket Constraints:\n${ticket}\n`,
  );
  expect(groups).toEqual({ b: expect.objectContaining({ never: ["alpha"] }) });
});

it("leaves the state of agents out of the attributes of nodes, and quotes it", () => {
  const result = crm(
    "ms m a\nnode alpha attributes master-a=1001 master-a:0=5 a-data-status=LATEST master-site=yes",
  );
  expect(result).toHaveProperty("nodes.alpha.attributes", { "master-site": "yes" });
  expect(result.text).toMatch(/TODO: An agent keeps its state.*\n.*master-a 1001\n.*:0 5\n.*LATEST/);
});

it.each([
  ["colocation x -inf: b a", undefined],
  ["colocation x inf: b a\ncolocation y inf: c a\nlocation z b 5: alpha", undefined],
  [
    "colocation x -inf: b a\ncolocation y inf: c b",
    "This competes with another colocation or a score below 0",
  ],
  ["clone k a\ncolocation x 5: b k", "This competes with another colocation or a score below 0"],
  ["colocation x inf: b a\nlocation y b -5: alpha", "In Systole this outweighs a score below 0"],
  [
    "group g b meta target-role=Stopped\ncolocation x inf: g a\nlocation y g 5: alpha",
    "Pacemaker places a group with regard to a stopped one that is bound to it",
  ],
  ["order x 0: a b symmetrical=false", undefined],
])("says whether Pacemaker may decide %j otherwise", (lines, advice) => {
  expect(/TODO: ([\w ]+).*\n#   file1:\d+: rsc_/.exec(crm(lines).text)?.[1]).toBe(advice);
});

it("follows references, and applies defaults to the resources that their rule names", () => {
  const stopped =
    '<meta_attributes id="m"><rule><rsc_expression type="Dummy"/></rule><nvpair name="target-role" value="Stopped"/></meta_attributes>';
  const reference = '<meta_attributes id-ref="m"/>';
  const resources =
    primitive("a", stopped) + primitive("b", reference) + primitive("c", reference).replace("Dummy", "Delay");
  expect(Object.keys(cib(resources, "").groups ?? {})).toEqual(["c"]);
});
