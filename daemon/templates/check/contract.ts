// Creates the check for the contract tests, with all in order. `break` causes the fault that it must find.
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { defineSubjects } from "@systole/sdk/testkit";
import { TemplateNameCheck } from "./template-name.js";

let directory: string;

export default defineSubjects({
  subjects: {
    check: {
      "template-name": {
        async open() {
          directory = await mkdtemp(join(tmpdir(), "template-name-"));
          const path = join(directory, "license");
          await writeFile(path, "");
          return { check: new TemplateNameCheck(path), break: () => rm(path) };
        },
        close: () => rm(directory, { recursive: true }),
      },
    },
  },
});
