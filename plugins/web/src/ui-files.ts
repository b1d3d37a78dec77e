// The files of the web UI for browsers. The browser loads them as they are, so nothing has to be built where Systole is installed.
import { createHash } from "node:crypto";
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";
import type { Files } from "@systole/core/files";

const SCRIPT = "text/javascript; charset=utf-8";
const own = (name: string): string => fileURLToPath(new URL(`../page/${name}`, import.meta.url));
const installed = (name: string): string => createRequire(import.meta.url).resolve(name);

const MODULES = [
  "actions",
  "cluster",
  "replicas",
  "elements",
  "group",
  "groups",
  "history",
  "links",
  "main",
  "now",
  "states",
  "timeline",
  "upkeep",
  "what-if",
];

/** By path. index.html tells the browser by which names the modules import each other. */
const FILES: Readonly<Record<string, readonly [type: string, place: () => string]>> = {
  "/page/page.css": ["text/css; charset=utf-8", () => own("page.css")],
  ...Object.fromEntries(MODULES.map((name) => [`/page/${name}.js`, [SCRIPT, () => own(`dist/${name}.js`)]])),
  "/page/command-lines.js": [SCRIPT, () => installed("@systole/core/command-lines")],
  "/page/preact.js": [SCRIPT, () => installed("preact")],
  "/page/preact-hooks.js": [SCRIPT, () => installed("preact/hooks")],
  "/page/preact-jsx.js": [SCRIPT, () => installed("preact/jsx-runtime")],
};

export interface UiFile {
  readonly type: string;
  readonly body: string;
}

export function uiFile(files: Files, path: string): UiFile | undefined {
  const [type, place] = FILES[path] ?? [];
  if (type === undefined || place === undefined) return undefined;
  return {
    type,
    body: files.blocking.text(place()).replace(/\n\/\/# sourceMappingURL=.*\n?$/, "\n"),
  };
}

/** The start page, and a Content-Security-Policy that allows only its own scripts. */
export function startPage(files: Files): UiFile & { readonly policy: string } {
  const body = files.blocking.text(own("index.html"));
  const [, importMap = ""] = /<script type="importmap">([^]*?)<\/script>/.exec(body) ?? [];
  const hash = createHash("sha256").update(importMap).digest("base64");
  const policy = `default-src 'none'; script-src 'self' 'sha256-${hash}'; style-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'`;
  return { type: "text/html; charset=utf-8", body, policy };
}
