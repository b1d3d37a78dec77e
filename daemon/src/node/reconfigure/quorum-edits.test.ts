// Tests the edits that add a majority or a witness, as functions of the text.
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { composedQuorums } from "../../testkit/documented-plugins.js";
import { withMajority, withWitness, type WitnessEdit } from "./quorum-edits.js";

const WITNESS = { url: "http://192.0.2.9:8470/", cluster: "web", hasCa: false } as const;
const AT_WITNESS = {
  use: "quorum-witness",
  with: { cluster: "web", witnesses: [{ url: WITNESS.url, key: { file: "/etc/ha.d/witness.key" } }] },
};
const TIE_BREAKER = { tieBreaker: { quorum: "witness" } };
const MAJORITY = { use: "quorum-majority", with: TIE_BREAKER };
const PING = "  - { use: quorum-ping, with: { targets: [192.0.2.1] } }\n";

/** Also checks that the edit changes nothing the second time. */
function after(text: string, edit: WitnessEdit | "majority" = WITNESS): string {
  const edited = (one: string) =>
    edit === "majority" ? withMajority(one) : withWitness(one, edit, "/etc/ha.d");
  const result = edited(text);
  expect(edited(result)).toBe(result);
  return result;
}

describe("the edit witness", () => {
  it("makes a valid file where there is none", async () => {
    expect(parse(after(""))).toEqual({ plugins: [AT_WITNESS, MAJORITY], quorum: ["majority"] });
    expect(await composedQuorums(after(""))).toEqual({ quorum: ["majority"], problems: [] });
  });

  it.each([
    [PING, "{ quorum: ping }"],
    ["", "serve"],
  ])("replaces the rule for two nodes of `systole init`: %s%s", (ping, twoNodes) => {
    const head = "# Made by init.\npolicy: placement\nsecurity: {mode: enforce}   # sealed\n";
    const tail = "quorum: [majority]\n\n# What runs.\ngroups:\n    web: { resources: [nginx] }\n";
    const majority = `  - { use: quorum-majority, with: { tieBreaker: lowest, twoNodes: ${twoNodes} } } # votes\n`;
    const text = after(`${head}plugins:\n${ping}${majority}${tail}`);
    expect(parse(text).plugins).toEqual([MAJORITY, AT_WITNESS]);
    expect([text.startsWith(head), text.includes("# votes"), text.endsWith(tail)]).toEqual([
      true,
      true,
      true,
    ]);
  });

  it.each(["", " if it reaches that host"])("deletes the comment that a node serves alone%s", (more) => {
    const majority = "{ use: quorum-majority, with: { tieBreaker: lowest, twoNodes: serve } }";
    const plugins = `plugins:\n  - ${majority} # either of two nodes serves alone${more}\n`;
    expect(after(`${plugins}quorum: [majority]\n`)).not.toContain("#");
    expect(after(`${plugins}  - { use: cloud-aws }\nquorum: [majority]\n`)).not.toContain("#");
  });

  it("keeps the other options of the majority, and a ping quorum that is in use", () => {
    const majority = "  - use: quorum-majority\n    with: { waitForAll: true, twoNodes: { quorum: ping } }\n";
    expect(parse(after(`plugins:\n${PING}${majority}quorum: [ping]`))).toEqual({
      plugins: [parse(PING)[0], { ...MAJORITY, with: { waitForAll: true, ...TIE_BREAKER } }, AT_WITNESS],
      quorum: ["majority", "ping"],
    });
  });

  it("makes the same witness a tie-breaker, and names its authority", () => {
    const text = JSON.stringify({ plugins: [AT_WITNESS], quorum: ["witness"] });
    expect(parse(after(text))).toEqual({ plugins: [AT_WITNESS, MAJORITY], quorum: ["majority"] });
    expect(after(text, { ...WITNESS, hasCa: true })).toContain("/etc/ha.d/witness-ca.pem");
  });

  it.each([
    [after("", { ...WITNESS, url: "http://192.0.2.8/" }), "has a witness already"],
    [after("", { ...WITNESS, cluster: "mail" }), "has a witness already"],
    ["quorum: [etcd]", "the quorum etcd"],
    ["plugins: [{ use: quorum-majority, with: { tieBreaker: { quorum: own } } }]", "the quorum own"],
    ["plugins: [", "has errors"],
  ])("refuses %s", (text, words) => {
    expect(() => after(text)).toThrow(words);
  });
});

describe("the edit majority", () => {
  it("is appended to a file without a quorum", () => {
    expect(after("# Two nodes.\npreset: vm", "majority")).toBe(`# Two nodes.
preset: vm
plugins:
  - { use: quorum-majority, with: { tieBreaker: lowest, twoNodes: serve } }
quorum: [ majority ]
`);
  });

  it("lets the ping nodes go on deciding between two nodes", () => {
    const media = "media: [{ ping: 192.0.2.1 }, { ping: { name: out, hosts: [192.0.2.9, router] } }]\n";
    expect(parse(after(media, "majority")).plugins).toEqual([
      { use: "quorum-majority", with: { tieBreaker: "lowest", twoNodes: { quorum: "ping" } } },
      { use: "quorum-ping", with: { targets: ["192.0.2.1", "192.0.2.9"] } },
    ]);
  });

  it("leaves a file with a quorum alone", () => {
    expect(after(`plugins:\n${PING}quorum: [ping]\n`, "majority")).toBe(`plugins:\n${PING}quorum: [ping]\n`);
  });
});
