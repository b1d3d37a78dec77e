import { expect, it } from "vitest";
import { documentIn } from "./run-systole.js";
import { jsonText } from "./terminal.js";

const DOCUMENT = { acts: [{ text: "a\n{b" }] };

it.each(["", "a plugin was loaded\n", '{ "from": "a plugin" }\n{\n  also: 1\n}\n'])(
  "finds the document after %j",
  (noise) => {
    for (const text of [jsonText(DOCUMENT), `\n${JSON.stringify(DOCUMENT)}\n`])
      expect(documentIn(noise + text)).toEqual(DOCUMENT);
    expect(documentIn(`${noise}it has failed\n`)).toBeUndefined();
  },
);
