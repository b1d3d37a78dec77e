// Tests the form of the documentation: links, titles, and the list of decisions.
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { ERROR_CODES } from "@systole/core/ports";
import { describe, expect, it } from "vitest";
import { files, ROOT, sources, textOf } from "./repository.js";

const documents = files.filter(({ path }) => path.endsWith(".md"));

const withoutBlocks = (text: string): string => text.replaceAll(/```[\s\S]*?```/g, "");

/** Returns the files to which the links and pictures of a page refer, from the root of the repository, each with its anchor or "". */
function relativeLinks(
  path: string,
  text: string,
): readonly { readonly file: string; readonly anchor: string }[] {
  const prose = withoutBlocks(text).replaceAll(/`[^`\n]*`/g, "");
  return [...prose.matchAll(/\]\(([^)\s]+)(?:\s+"[^"]*")?\)/g)]
    .flatMap(([, target = ""]) => (/^[a-z]+:/.test(target) ? [] : [decodeURIComponent(target)]))
    .map((target) => {
      const [file = "", anchor = ""] = target.split("#");
      return { file: file === "" ? path : join(dirname(path), file), anchor };
    });
}

/** Whether a page has a heading with this anchor, as GitHub makes them. */
function hasAnchor(path: string, anchor: string): boolean {
  return [...withoutBlocks(textOf(path)).matchAll(/^#+ (.+)$/gm)].some(
    ([, heading = ""]) =>
      heading
        .toLowerCase()
        .replaceAll(/[^\p{L}\p{N} _-]/gu, "")
        .replaceAll(" ", "-") === anchor,
  );
}

describe("the documentation", () => {
  it("has the error codes in alphabetical order", () => {
    expect([...ERROR_CODES]).toEqual(ERROR_CODES.toSorted());
  });

  it.each(documents.map(({ path, text }) => ({ path, text })))(
    "has no dead links in $path",
    ({ path, text }) => {
      const dead = relativeLinks(path, text).filter(
        ({ file, anchor }) =>
          !existsSync(join(ROOT, file)) ||
          (anchor !== "" && file.endsWith(".md") && !hasAnchor(file, anchor)),
      );
      expect(dead).toEqual([]);
    },
  );

  it("has every heading that the program names", () => {
    const named = sources.flatMap(({ text }) => [...text.matchAll(/(docs\/[a-z/-]+\.md)#([a-z0-9-]+)/g)]);
    expect(named.length).toBeGreaterThan(0);
    expect(
      named.filter(([, page = "", anchor = ""]) => !hasAnchor(page, anchor)).map(([link]) => link),
    ).toEqual([]);
  });

  it.each(documents.map(({ path, text }) => ({ path, text })))("has one title in $path", ({ text }) => {
    expect(withoutBlocks(text).match(/^# .+$/gm)).toHaveLength(1);
  });

  it("gives a reason and a cost for each decision, in at most 20 lines", () => {
    const decisions = textOf("docs/internals/decisions.md")
      .split(/^## /m)
      .flatMap((subject) => subject.split(/^### /m).slice(1));
    expect(decisions.length).toBeGreaterThan(0);
    const wrong = decisions.filter(
      (text) => !/\n\n- Why: [^]+\n- Cost: /.test(text) || text.split("\n").length > 20,
    );
    expect(wrong.map((text) => text.split("\n")[0])).toEqual([]);
  });
});
