import { expect, it } from "vitest";
import { machine } from "../../../daemon/src/testkit/real-machine.js";
import { uiFile, startPage } from "./ui-files.js";

it("serves every module that the web UI imports", () => {
  const [, map = ""] = /<script type="importmap">([^]*?)<\/script>/.exec(startPage(machine.files).body) ?? [];
  const { imports } = JSON.parse(map);
  const paths = new Set(["/page/main.js"]);
  for (const path of paths)
    for (const [, name = ""] of uiFile(machine.files, path)?.body.matchAll(/^import .*"(.+)";$/gm) ?? [])
      paths.add(name.startsWith("./") ? `/page/${name.slice(2)}` : (imports[name]?.slice(1) ?? name));
  expect(paths).toContain("/page/preact.js");
  expect([...paths].filter((path) => uiFile(machine.files, path) === undefined)).toEqual([]);
});
