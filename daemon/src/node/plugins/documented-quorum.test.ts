// Checks that the plugins accept the examples of quorums in the READMEs of their plugins.
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { composedQuorums } from "../../testkit/documented-plugins.js";

const page = ["majority", "etcd"]
  .map((name) =>
    readFileSync(new URL(`../../../../plugins/quorum-${name}/README.md`, import.meta.url), "utf8"),
  )
  .join("");
const examples = [...page.matchAll(/```yaml\n([\s\S]*?)```/g)].map(([, text]) => text ?? "");

describe("the quorums in the READMEs of their plugins", () => {
  it("have three examples", () => {
    expect(examples).toHaveLength(3);
  });

  it.each(examples.map((text, index) => [index === 2 ? "etcd" : "majority", text] as const))(
    "have a valid example of %s",
    async (name, text) => {
      expect(await composedQuorums(text)).toEqual({ quorum: [name], problems: [] });
    },
  );

  it("can only break ties with a quorum that exists", async () => {
    const { problems } = await composedQuorums(
      "plugins: [{ use: quorum-majority, with: { tieBreaker: { quorum: witness } } }]\nquorum: [majority]\n",
    );
    expect(problems.join()).toContain('no quorum is named "witness"');
  });
});
