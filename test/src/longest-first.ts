// Makes vitest start the test files that take longest first, so that its workers finish at about the same time. By default vitest sorts by the size
// of a file, which has little to do with the duration of its tests.
import { readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { BaseSequencer, type TestSpecification } from "vitest/node";

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const { root, maxWorkers } = this.ctx.config;
    // One worker takes the files by name, so that they share their modules in the same order in each run.
    if (maxWorkers === 1) return files.toSorted((one, other) => one.moduleId.localeCompare(other.moduleId));
    const lines = readFileSync(join(root, "scripts/tests/times.txt"), "utf8").split("\n");
    const secondsOf = ({ moduleId }: TestSpecification): number =>
      Number.parseInt(lines.find((line) => line.endsWith(` ${relative(root, moduleId)}`)) ?? "0");
    // oxlint-disable-next-line unicorn/no-array-sort -- a method of vitest, not of an array
    return (await super.sort(files)).toSorted((one, other) => secondsOf(other) - secondsOf(one));
  }
}
