// Warns of a file that takes a witness, etcd or the arbiter out of the cluster.
import type { ClusterModel } from "@systole/core";
import type { Machine } from "../../kit/machine.js";
import type { GivenFile } from "../../node/config/config-file.js";
import { failoverSentence, quorumSentence } from "../../node/config/quorum-sentence.js";
import { readConfig } from "../../node/config/read-config.js";
import { valueAt } from "../../node/config/systole-yaml/plain-settings.js";
import { ownStatus } from "../../node/control/control-client.js";
import type { InUse } from "../../node/reconfigure/questions.js";

/** Undefined: the file keeps them all. */
export async function lostVotersText(
  machine: Machine,
  file: GivenFile,
  running: InUse,
  runDir: string,
): Promise<string | undefined> {
  const { status } = await ownStatus(machine, runDir);
  const modelOf = async (text: string): Promise<ClusterModel | undefined> =>
    (
      await readConfig(machine, {
        haDirectory: running.haDir,
        node: status.node,
        systoleYaml: { ...file, text },
      })
    ).draft;
  const [before, after] = [await modelOf(running.text), await modelOf(file.text)];
  if (before === undefined || after === undefined || outsideVoters(after) >= outsideVoters(before))
    return undefined;
  const ofDatabase =
    status.replication === undefined ? "" : failoverSentence(after, outsideVoters(after) > 0);
  const sentences = ofDatabase.includes(quorumSentence(after))
    ? ofDatabase
    : `${quorumSentence(after)} ${ofDatabase}`;
  return `the cluster loses a voter. ${sentences.trim()}`;
}

function outsideVoters({ plugins, providers, arbiter }: ClusterModel): number {
  const inUse = [
    providers.quorums,
    plugins.map((plugin) => valueAt(plugin, ["with", "tieBreaker", "quorum"])),
  ].flat();
  const services = plugins.filter(({ use }) =>
    ["witness", "etcd"].some((name) => use.endsWith(`quorum-${name}`) && inUse.includes(name)),
  );
  return (
    services.flatMap((plugin) => valueAt(plugin, ["with", "witnesses"]) ?? plugin).length +
    Number(arbiter !== undefined)
  );
}
