// Tests the package.json files, and that the repository contains no local paths and addresses.
import { SDK_VERSION } from "@systole/sdk";
import { describe, expect, it } from "vitest";
import { files, manifests, matches, textOf } from "./repository.js";

type Versions = Readonly<Record<string, string>>;

const root = manifests.find(({ path }) => path === "package.json");
const packages = manifests.filter(({ path }) => path !== "package.json");
const KINDS = ["dependencies", "devDependencies", "peerDependencies", "optionalDependencies"] as const;

function dependencies(json: Readonly<Record<string, unknown>>): Versions {
  return Object.assign({}, ...KINDS.map((kind) => (json[kind] ?? {}) as Versions)) as Versions;
}

/** Returns the packages in the table of docs/internals/decisions.md. */
function documented(): readonly string[] {
  return [...textOf("docs/internals/decisions.md").matchAll(/^\| `([^`]+)` \|/gm)].flatMap(([, name]) =>
    name === undefined ? [] : [name],
  );
}

describe("package.json files", () => {
  it("are found by these tests", () => {
    expect(packages.map(({ json }) => json["name"])).toContain("@systole/core");
  });

  it.each(packages)("$path has a description, a license, the Node.js version and exports", ({ json }) => {
    expect(json).toMatchObject({ license: "Apache-2.0", type: "module", engines: root?.json["engines"] });
    expect(json["description"]).toMatch(/\.$/);
    expect(Object.keys(json["exports"] ?? {})).not.toEqual([]);
  });

  it.each(packages)(
    "$path names the source first in every export, so that tests run from source",
    ({ json }) => {
      const entries = Object.values(json["exports"] as Readonly<Record<string, string | object>>);
      // Exports without conditions are data files, such as a schema.
      for (const entry of entries.filter((candidate) => typeof candidate === "object"))
        expect(Object.keys(entry)).toEqual(["@systole/source", "types", "default"]);
    },
  );

  it("require exact versions of packages", () => {
    const inexact = manifests.flatMap(({ path, json }) =>
      Object.entries(dependencies(json))
        .filter(([, version]) => !/^(npm:[@\w/]+@)?\d+\.\d+\.\d+(-[\w.]+)?$/.test(version))
        .map(([name, version]) => `${path}: ${name} ${version}`),
    );
    expect(inexact).toEqual([]);
  });

  it("of the workspaces have the version of the SDK", () => {
    const required = manifests.flatMap(({ json }) =>
      Object.entries(dependencies(json)).flatMap(([name, version]) =>
        name.startsWith("@systole/") ? version : [],
      ),
    );
    const versions = new Set([...packages.map(({ json }) => json["version"]), ...required]);
    expect([...versions], "run scripts/set-version.mjs").toEqual([SDK_VERSION]);
  });

  it("require only packages that docs/internals/decisions.md explains, and all of them", () => {
    const used = new Set(
      manifests
        .flatMap(({ json }) => Object.keys(dependencies(json)))
        .filter((name) => !name.startsWith("@systole/")),
    );
    expect(documented().toSorted()).toEqual([...used].toSorted());
  });

  it("come with the text of the license", () => {
    expect(textOf("LICENSE")).toMatch(/Apache License\s+Version 2\.0/);
  });
});

describe("the repository", () => {
  it("contains no local path of a development machine, and no address of a package registry", () => {
    const workplace = new RegExp(String.raw`(?<![\w.$}-])/${"work"}/\w`);
    const registry = /https?:\/\/[^/\s"]*(registry|artifactory|verdaccio|nexus|mirror|proxy)[^/\s"]*\//i;
    expect([...matches(files, workplace), ...matches(files, registry)]).toEqual([]);
  });
});
