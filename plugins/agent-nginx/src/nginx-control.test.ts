import { NodeClock } from "@systole/core/node";
import type { Processes, ProcessRequest } from "@systole/sdk";
import type { SystemdUnits } from "@systole/sdk/node";
import { RecordingLogger } from "@systole/sdk/testkit";
import { expect, it } from "vitest";
import { unreadConfiguration } from "./configuration.js";
import { parseBuild } from "./locate-nginx.js";
import { SiteControl } from "./nginx-control.js";

it.each([
  ["/srv/of-unit.conf", "as shop /opt/nginx -t"],
  ["/srv/other.conf", "/opt/nginx -t"],
])("tests %s with `%s`", async (file, expected) => {
  let line = "";
  const run = async ({ command, args }: ProcessRequest): Promise<unknown> => {
    line = [command, ...args].join(" ");
    return { exitCode: 0 };
  };
  const invocation = { command: ["/opt/nginx", "-c", "/srv/of-unit.conf"], asUser: ["as", "shop"] };
  const units = { invocationOf: async () => invocation } as unknown as SystemdUnits;
  const control = new SiteControl({ run } as Processes, new RecordingLogger(), new NodeClock(), units);
  const build = parseBuild("/opt/nginx", "");
  await control.configurationProblem(
    { build, configuration: unreadConfiguration(file, build) },
    false,
    new AbortController().signal,
  );
  expect(line).toBe(`${expected} -q -c ${file}`);
});
