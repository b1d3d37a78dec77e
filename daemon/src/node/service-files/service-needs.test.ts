// Tests which of the files that a service needs are copied, and which data counts as left behind.
import * as fs from "node:fs";
import type { ClusterModel } from "@systole/core";
import type { ResourceAgent } from "@systole/core/ports";
import { expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import type { FileList } from "./file-list.js";
import { mayInclude } from "../../../../plugins/sync/src/new-paths.js";
import { copyable, needsOf, needsSentences, stayingBehind } from "./service-needs.js";

const { signal } = new AbortController();

it("copies nothing of the machine, and no shared directory", async () => {
  const wanted = ["/etc", "/etc/default/", "/etc/ssl", "/etc/systemd/system", "/etc/passwd", "/etc/missing"];
  expect(await copyable(machine, wanted, signal)).toEqual({ paths: [], left: ["/etc/passwd"] });
});

it("copies a directory without its host keys and databases, and a link with its target", async () => {
  const root = temporaryDirectory();
  const at = (names: string): string[] => names.split(" ").map((name) => `${root}/${name}`);
  for (const path of at("ssh/more whole")) fs.mkdirSync(path, { recursive: true });
  for (const path of at("ssh/config ssh/ssh_host_rsa_key ssh/more/a whole/a target"))
    fs.writeFileSync(path, "");
  fs.writeFileSync(`${root}/ssh/users`, "SQLite format 3\0");
  fs.symlinkSync("target", `${root}/link`);
  expect(await copyable(machine, at("ssh whole whole/a link"), signal)).toEqual({
    paths: at("link ssh/config ssh/more target whole"),
    left: at("ssh/ssh_host_rsa_key ssh/users"),
  });
});

it("counts data as left behind unless a disk or `sync` has it", async () => {
  const resources = [
    { name: "disk", args: ["heartbeat", "Filesystem"], parameters: { directory: "/srv/disk/" } },
    { name: "mount", args: ["srv-a\\x2db.mount"], parameters: {} },
  ];
  const model = {
    resources,
    groups: [
      {
        key: "one",
        resources: [
          { name: "disk", agent: "ocf" },
          { name: "mount", agent: "systemd" },
        ],
      },
    ],
    sync: [{ group: "one", paths: ["/srv/www/html"], exclude: ["/srv/cache"] }],
  } as unknown as ClusterModel;
  const data = ["disk/shop", "a-b", "www", "cache", "diskless", "diskless/inner"].map(
    (name) => `/srv/${name}`,
  );
  expect(await stayingBehind(machine.files, data, model, "one")).toEqual(["/srv/diskless"]);
});

it("names the files that an agent withholds, and copies none of them", async () => {
  const resources = [{ name: "shop", agent: "systemd" }];
  const model = { resources, groups: [{ key: "web", resources }] } as unknown as ClusterModel;
  const withheld = ["/etc/secret.conf", "/etc/listed/a.conf", "/etc/resolv.conf"];
  const agent = { supports: {}, needs: async () => ({ configuration: [], data: [], withheld }) };
  const needs = await needsOf(machine, model, () => agent as unknown as ResourceAgent);
  expect(needs).toMatchObject([{ paths: [] }]);
  expect(
    needsSentences(needs, ["/etc/listed"])
      .join()
      .match(/\/etc\S+conf/g),
  ).toEqual(["/etc/secret.conf"]);
});

const file = (path: string, content = "same"): FileList => [
  { path, content, kind: "file", mode: 0o600, owner: "root:root", bytes: 1, modifiedMs: 0 },
];

it.each<[string, FileList, readonly FileList[], boolean]>([
  ["a file that a peer lacks", file("/a"), [[], file("/a")], true],
  ["a certificate that all have", file("/a.pem"), [file("/a.pem")], true],
  ["another file that all have", file("/a"), [file("/a")], false],
  ["a certificate of which a peer has its own", file("/a.pem"), [[], file("/a.pem", "own")], false],
  ["a directory in which a peer has more", file("/d/a.pem"), [file("/d/b.pem")], false],
  ["a file about which no peer can be asked", file("/a.pem"), [], false],
])("decides whether to include %s", (_, own, ofPeers, expected) => {
  expect(mayInclude(own, ofPeers)).toBe(expected);
});
