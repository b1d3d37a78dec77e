import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, relative } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { filesNamedIn, wordsOf } from "./configuration.js";

it.each([
  ["bind :443 ssl crt @/a.pem", "a.pem a.pem.key a.pem.ocsp"],
  ["crt-base @/ssl\nbind :443 ssl crt site.crt", "ssl/site.crt ssl/site.key"],
  ["bind :443 ssl crt-list @/list", "list a.pem a.pem.key a.pem.ocsp ssl/site.crt ssl/site.key ssl/ca.pem"],
  ["ca-base @/ssl\nbind :443 ssl ca-file ca.pem crl-file @/revoked.pem", "ssl/ca.pem revoked.pem"],
  ["crt-store web\n load crt @/ssl/ca.pem key @/a.pem.key", "ssl/ca.pem a.pem.key"],
  ["ssl-dh-param-file @/dh.pem\nerrorfile 503 @/page", "dh.pem page"],
  ["http-request return file @/page if { src -f @/missing }", "page"],
  ["server one db:443 ssl ca-file /etc/ssl/certs", ""],
])("finds the files of %j", async (text, expected) => {
  const directory = mkdtempSync(`${tmpdir()}/systole-haproxy-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const name of "a.pem a.pem.key a.pem.ocsp ssl/site.crt ssl/site.key ssl/ca.pem revoked.pem dh.pem page".split(
    " ",
  )) {
    mkdirSync(dirname(`${directory}/${name}`), { recursive: true });
    writeFileSync(`${directory}/${name}`, "");
  }
  writeFileSync(
    `${directory}/list`,
    `# sites\na.pem *.a.test\n\nssl/site.crt [ca-file ${directory}/ssl/ca.pem] b.test\n`,
  );
  const files = await filesNamedIn(text.replaceAll("@", directory).split("\n").map(wordsOf), directory);
  expect(files.map((path) => relative(directory, path)).join(" ")).toBe(expected);
});
