// The contract on the plugin's page is made from contract.ts. `npx vitest run contract-page --update` writes it.
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { CONTRACT, RULES, type Term } from "./contract.js";

function rowOf({ names = [], subject, value, why, refuses, warns }: Term): string {
  const what = subject ?? names.map((name) => `\`${name}\``).join(", ");
  const set = value === undefined ? "" : ` = \`'${value}'\``;
  return `| ${what}${set} | ${refuses ? "refused: " : warns ? "a warning: " : ""}${why} |\n`;
}

it("the plugin's page has the contract", async () => {
  const [before] = readFileSync(new URL("../README.md", import.meta.url), "utf8").split(
    /(?<=## The contract\n)/,
  );
  const tables = Object.entries(CONTRACT).map(
    ([rule, terms]) =>
      `\n${RULES[rule as keyof typeof RULES]}:\n\n| what | why |\n|---|---|\n${terms.map(rowOf).join("")}`,
  );
  await expect(before + tables.join("")).toMatchFileSnapshot("../README.md");
});
