// Checks the plugins in examples of the documentation with the plugins themselves.
import { inspectComposition, type RequiredPort } from "@systole/core";
import { Clock, ClusterAccess, Logger, Quorum, Store, type Token } from "@systole/core/ports";
import * as v from "valibot";
import { parse } from "yaml";
import { type SystoleYaml, systoleYamlSchema } from "../node/config/systole-yaml/schema.js";
import { loadPlugin } from "../node/plugins/load-plugins.js";
import { machine } from "./real-machine.js";

/** Returns the problems of a composition with these plugins. `services`: the services of the host that they may use. */
export async function compositionProblems(
  plugins: NonNullable<SystoleYaml["plugins"]>,
  required: readonly RequiredPort[],
  services: readonly Token<unknown>[],
): Promise<readonly string[]> {
  const loaded = await Promise.all(
    plugins.map(async ({ use, with: config }) => {
      const result = await loadPlugin(machine, { use, from: { specifier: use, directory: "/" } });
      if ("problem" in result) throw new Error(result.problem);
      return { plugin: result.plugin, with: config };
    }),
  );
  const hostServices = services.map((token) => ({ token, value: undefined }));
  const composition = { runtime: "node", plugins: loaded, required, services: {}, hostServices } as const;
  const { problems } = await inspectComposition(composition);
  return problems.map(({ message }) => message);
}

/** Returns the quorums that a systole.yaml selects, and the problems of its plugins. */
export async function composedQuorums(
  text: string,
): Promise<{ readonly quorum: readonly string[]; readonly problems: readonly string[] }> {
  const { plugins = [], quorum = [] } = v.parse(systoleYamlSchema(machine.installation), parse(text));
  const required = [{ port: Quorum, names: quorum }];
  const services = [Clock, ClusterAccess, Logger, Store];
  return { quorum, problems: await compositionProblems(plugins, required, services) };
}
