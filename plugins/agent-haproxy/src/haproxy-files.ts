// Lists, tests and loads the files of an HAProxy resource, for the part of the daemon that keeps them equal on all nodes.
import type { Clock, Processes, ResourceSpec } from "@systole/sdk";
import { Control } from "./control.js";
import { DEFAULTS_FILE, digestOf, proxyOf } from "./proxy.js";
import { readRecord, survey, workerName } from "./survey.js";

export class HaproxyFiles {
  readonly #control: Control;

  constructor(processes: Processes, clock: Clock) {
    this.#control = new Control(processes, clock);
  }

  async list(resource: ResourceSpec, _signal: AbortSignal): Promise<readonly string[]> {
    return (await proxyOf(resource, DEFAULTS_FILE)).files;
  }

  /** Returns why HAProxy refuses the files on disk, or undefined. */
  async test(resource: ResourceSpec, signal: AbortSignal): Promise<string | undefined> {
    return (await this.#control.test(await proxyOf(resource, DEFAULTS_FILE), signal))?.reason;
  }

  /** Makes an HAProxy that serves load changed files; an idle one loads them when it starts. Returns why it did not, or undefined. */
  async reload(resource: ResourceSpec, signal: AbortSignal): Promise<string | undefined> {
    const proxy = await proxyOf(resource, DEFAULTS_FILE);
    const [found, record] = [await survey(proxy), await readRecord(proxy)];
    if (found.state !== "running" || record?.idle === true) return undefined;
    if (record?.worker === workerName(found) && record.digest === (await digestOf(proxy))) return undefined;
    return (await this.#control.reload(proxy, found, signal))?.reason;
  }
}
