import { execFileSync } from "node:child_process";
import { expect, it } from "vitest";
import { advised, commandLine, splitAtCommands } from "./command-lines.js";
import { filledIn } from "./templates.js";

const NAMES = [
  "my shop",
  "a   b",
  "it's",
  '"a"',
  "$(echo a)",
  "a`echo b`",
  "a\\",
  "*",
  "~",
  "#a",
  "a;b",
  "a!b",
  "",
  "a\u00a0b",
  "a\tb",
  "магазин 店",
];

it("gives a shell each value as one word, also after white space was collapsed", () => {
  const line = commandLine`printf '<%s>' ${NAMES} ${"a b"}=ADDRESS`.replaceAll(/\s+/g, " ");
  const printed = execFileSync("sh", ["-c", line], { encoding: "utf8" });
  expect(printed).toBe([...NAMES, "a b=ADDRESS"].map((name) => `<${name}>`).join(""));
});

it("leaves ordinary names as they are", () => {
  expect(advised`systole ban ${"магазин"} ${"IPaddr::192.0.2.1/24"} --for ${10}s`).toBe(
    "`systole ban магазин IPaddr::192.0.2.1/24 --for 10s`",
  );
});

it("does not let a name pass for an option", () => {
  expect(commandLine`systole clear ${"-x"}`).toBe("systole clear -- -x");
  expect(commandLine`systole sync ${"--a b"} NODE --from ${"alpha"}`).toBe(
    "systole sync --from alpha -- '--a b' NODE",
  );
  expect(commandLine`systole sync ${"web"} --from ${"-x"}`).toBe("systole sync web --from -x");
});

it.each(NAMES)("finds the command with %j in its sentence", (name) => {
  const command = advised`systole clear ${name}`;
  expect(splitAtCommands(`${name} is moved; ${command} ends that`)[1]).toBe(command);
});

it("quotes the fields of a declared text only in its commands", () => {
  const text = "{group} has failed; `systole cleanup[ {group}]` or `systemctl stop {units}`";
  expect(filledIn(text, { group: "my {units}", units: ["a", "b c"] })).toBe(
    "my {units} has failed; `systole cleanup 'my {units}'` or `systemctl stop a 'b c'`",
  );
});
