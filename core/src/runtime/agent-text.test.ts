import { expect, it } from "vitest";
import { loggerOf } from "../ports/index.js";
import { agentText, PluginLog } from "./agent-text.js";

const spec = {
  name: "db",
  args: ["passwd=a=secret", "port=5432"],
  parameters: { replication_passwd: "Hunter2", user: "backup", keyfile: "/etc/db.key", use_key: "1" },
};

it.each([
  ["backup cannot log in with Hunter2", "backup cannot log in with ***"],
  ["a=secret is refused on 5432", "*** is refused on 5432"],
  ["mysql://root:p@ss@db/x: refused", "mysql://root:***@db/x: refused"],
  ["\u001b[31mHun\u001b[0mter2\u0007\n\tnext line", "***\n\tnext line"],
  ["1 line of /etc/db.key, see http://db:8080/help", "1 line of /etc/db.key, see http://db:8080/help"],
])("%j is shown as %j", (said, shown) => {
  expect(agentText(said, spec)).toBe(shown);
});

it("masks what a command or a URL of the resource spells out, and any value with the name of a secret", () => {
  const parameters = { start: "PGPASSWORD='two words' psql --api-token T0KEN", url: "redis://:Sesame@db" };
  const said = "two words, T0KEN, Sesame: + db_pass=unknown password_file=/etc/x; wrong password: try again";
  expect(agentText(said, { name: "db", args: [], parameters })).toBe(
    "***, ***, ***: + db_pass=*** password_file=/etc/x; wrong password: try again",
  );
});

it("masks the reason that a plugin logs, with the secrets of its resource", () => {
  const reasons: unknown[] = [];
  const host = loggerOf((_level, _event, { reason }) => void reasons.push(reason));
  const { logger } = new PluginLog(host, { resources: [spec] });
  logger.child({ resource: "db" }).warn("check-failed", { reason: "Hunter2 is wrong" });
  logger.warn("hook-failed", { reason: "\u001b]0;title\u0007ftp://a:b@c" });
  expect(reasons).toEqual(["*** is wrong", "ftp://a:***@c"]);
});
