import { advised } from "@systole/core/command-lines";
import { expect, it } from "vitest";
import type { Machine } from "./machine.js";
import { secretNames } from "./secret-names.js";

it("masks a secret in a name that an advised command has quoted", () => {
  const name = "ocf:heartbeat:mysql::password=it's  my`secret";
  const names = secretNames({} as Machine);
  names.learn([name]);
  const text = `run ${advised`systole cleanup ${name}`}`;
  const masked = "run `systole cleanup 'ocf:heartbeat:mysql::password=***'`";
  expect(names.masked([text, JSON.stringify(text)])).toEqual([masked, JSON.stringify(masked)]);
});
