import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { machine } from "../../../daemon/src/testkit/real-machine.js";
import { temporaryDirectory } from "../../../daemon/src/testkit/temporary-directory.js";
import { WebConfigFile } from "./web-config.js";

const HASH = "$2y$10$X0h1gDsPszWURQaxFh.zoubFi6DXncSjhoQNJgRrnGs7EsimhC7zG";

it.each([
  [`basic_auth_users:\n  anna:${HASH}\n`, "a space after the colon"],
  [`basic_auth_users:\n  anna: ${HASH}\n  bert:${HASH}\n`, "line 3 is not valid YAML"],
  [`basic_auth_users: { anna:${HASH} }\n`, "a space after the colon"],
  [`basic_auth_users:\nanna:${HASH}\n`, "line 2 is not valid YAML"],
  [`anna:${HASH}\n`, "expected Object"],
])("says what is wrong with htpasswd's line in %j, without the hash", (text, words) => {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, "web.yml"), text);
  const read = (): WebConfigFile => new WebConfigFile(machine, join(directory, "web.yml"));
  expect(read).toThrow(words);
  expect(read).not.toThrow(HASH.slice(7, 20));
});
