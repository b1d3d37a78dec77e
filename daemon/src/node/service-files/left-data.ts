// `init` and `add` refuse a service whose data would not follow its group, until the operator has chosen what becomes of that data.
import { type ClusterModel, specOf } from "@systole/core";
import { errorText } from "@systole/core/errors";
import type { Machine } from "../../kit/machine.js";
import { DATABASE, DISK } from "../config/known-services.js";
import { typeOf } from "../config/resource-risks.js";
import { runsEverywhere, writtenGroup } from "../config/written-groups.js";
import { needsOnMachine } from "./service-needs.js";

/** `isNew` tells the resources that the command adds. */
export async function expectNoDataLeft(
  machine: Machine,
  model: ClusterModel,
  isNew: (resource: string) => boolean = () => true,
): Promise<void> {
  const refusal = (what: string): Error =>
    new Error(
      `nothing was changed: ${what}, and after a failover the next node would serve without that data. Put it on shared storage, and list its mount as a --service before this one (docs/recipes/shared-disk.md). Or add --everywhere if the service replicates it, or --leave-data if it may stay behind`,
    );
  const needs = await needsOnMachine(machine, model).catch((error: unknown) => {
    throw refusal(`the service may keep data (${errorText(error)})`);
  });
  const members = model.groups.flatMap(({ key, resources }) =>
    resources.map(({ name, agent }) => ({ key, name, type: typeOf(agent, specOf(model, name)?.args ?? []) })),
  );
  for (const { key, name, type } of members) {
    if (!isNew(name) || runsEverywhere(model, writtenGroup(model, key))) continue;
    const known = needs.find(({ resource }) => resource === name);
    // A script does not say where its data is.
    if (known === undefined && DATABASE.test(type) && !members.some((one) => DISK.test(one.type)))
      throw refusal(`${name} is a database`);
    if (known?.ownData.length) throw refusal(`${name} keeps data in ${known.ownData.join(", ")}`);
  }
}
