// Tests that outgoing calls have one HTTP client. The linter refuses the global `fetch`.
import { expect, it } from "vitest";
import { sources } from "./repository.js";

/** The files that may load a module for HTTP, and why. */
const WITH_HTTP: ReadonlyMap<string, string> = new Map([
  ["core/src/host/http-client.ts", "the client"],
  ["plugins/web/src/web-config.ts", "validates headers"],
  [
    "daemon/src/linux/http.ts",
    "a server, and the drill's probe, which is on a new connection to a given address",
  ],
  ["sdk/src/functions/node.ts", "a server"],
  ["sdk/src/node/service-request.ts", "the health check, which is on a new connection to a given address"],
]);

it("no other file loads a module for HTTP", () => {
  const loading = sources
    .filter(({ path }) => /^(core|sdk|witness|daemon|plugins)\//.test(path))
    .filter(({ path }) => !/\.test\.ts$|\/test(kit|ing)\/|\/contract\.ts$/.test(path))
    .filter(({ text }) =>
      /"(node:https?|node:http2|undici)"/.test(text.replaceAll(/^import type [^;]*;/gm, "")),
    );
  expect(loading.map(({ path }) => path).toSorted()).toEqual([...WITH_HTTP.keys()].toSorted());
});
