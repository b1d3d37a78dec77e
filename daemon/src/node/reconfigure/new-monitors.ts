// Tries the requests that a change gives to services which run here. A wrong URL would otherwise get a healthy service restarted, again and again.
import { isDeepStrictEqual } from "node:util";
import { type ClusterModel, isSameResource, specOf } from "@systole/core";
import { type GroupView } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { timeLimit } from "../../kit/time.js";

const REQUEST_MS = 5000;

/** A sentence for each request that fails. */
export async function failingMonitors(
  machine: Machine,
  before: ClusterModel,
  after: ClusterModel,
  groups: readonly GroupView[],
): Promise<readonly string[]> {
  const here = groups.filter(({ owner }) => owner === before.self).flatMap(({ resources }) => resources);
  const asked = Object.entries(after.requests ?? {}).map(async ([name, request]) => {
    const [former, next] = [specOf(before, name), specOf(after, name)];
    const runsOn =
      former &&
      next &&
      isSameResource(former, next) &&
      here.some((one) => one.name === name && one.state === "started");
    if (!runsOn || isDeepStrictEqual(request, before.requests?.[name])) return [];
    const problem = await machine.sockets.requestProblem(
      request,
      REQUEST_MS,
      machine.clock,
      timeLimit(machine.clock, REQUEST_MS),
    );
    return problem === undefined
      ? []
      : [
          `${name} runs, but its new monitor would restart it (${problem}); correct the monitor, or make the service answer first`,
        ];
  });
  return (await Promise.all(asked)).flat();
}
