import { expect, it } from "vitest";
import { filledIn, ownLines, templateOf } from "./own-values.js";

const alpha = { name: "alpha", addresses: ["192.0.2.1", "2001:db8::1"], files: [] };
const bravo = { name: "bravo", addresses: ["192.0.2.22", "2001:db8::2"], files: [] };
const each = (verdict: string, lines: string) => lines.split("\n").map((line) => [line.trim(), verdict]);

it.each([
  ...each(
    "certain",
    `bind 192.0.2.1:7000
    listen [2001:db8::1]:80;
    listen-on port 53 { 127.0.0.1; 192.0.2.1; };
    bind 127.0.0.1 192.0.2.1
    -l 192.0.2.1,192.0.2.10
    listener 1883 192.0.2.1
    <VirtualHost 192.0.2.1:80>
    wsrep_node_address="192.0.2.1"
    mydestination = $myhostname, alpha, localhost
    myhostname = alpha.localdomain`,
  ),
  ...each(
    "doubtful",
    `DB_HOST=192.0.2.1
    server_name alpha.example.org;`,
  ),
  ...each(
    "none",
    `server alpha 192.0.2.1:8080 check
    bind 192.0.2.10:80 # was 192.0.2.1
    wsrep_cluster_address=gcomm://192.0.2.1,192.0.2.22
    ExecStart=/bin/proxy --listen :80 --backend 192.0.2.1
    host all all 192.0.2.1/32 trust
    ns1 IN A 192.0.2.1
    192.0.2.1 alpha
    server_name alphabet; return 200 alpha;`,
  ),
])("%s: %s", (line, verdict) => {
  expect(
    ownLines(line, alpha)
      .map(({ isCertain }) => (isCertain ? "certain" : "doubtful"))
      .join() || "none",
  ).toBe(verdict);
});

it("changes no other byte, and gives the same template on each node", () => {
  const text = (address: string) =>
    `# gr\xf6\xdfe\r\nbind ${address}:7000\r\nlog 192.0.2.1\r\nserver a 192.0.2.1\r\nserver b 192.0.2.22`;
  const template = templateOf(text("192.0.2.1"), alpha);
  expect([filledIn(template, bravo), templateOf(text("192.0.2.22"), bravo)]).toEqual([
    text("192.0.2.22"),
    template,
  ]);
  expect(filledIn(template, { ...bravo, addresses: [] })).toBeUndefined();
});
