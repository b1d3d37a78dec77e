import { expect, it } from "vitest";
import { agentText } from "./agent-text.js";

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
