// One cluster of the table of planned changes. Between two acts it is at home: all nodes are active, and alpha serves.
import { exchangeKeys } from "../../lab-kit/cluster-commands.js";
import { startBackEnd } from "../../lab-kit/haproxy.js";
import { formCluster, editConfiguration } from "../../lab-kit/init-and-join.js";
import { Lab } from "../../lab-kit/lab.js";
import { MAKE_DOWNLOAD } from "../../lab-kit/lasting-connections.js";
import { WEB } from "../../lab-kit/machine-files.js";
import { waitFor } from "../../lab-kit/wait.js";
import {
  configurationFiles,
  type Edit,
  isPromotable,
  namesOf,
  OCF_DIRECTORY,
  serviceFiles,
  joinedCluster,
} from "./setup-files.js";
import type { Setup } from "./table.js";

const PATIENCE_MS = 120_000;
const NEW_FILE = "/etc/ha.d/new.yaml";

export interface Stage {
  readonly lab: Lab;
  readonly setup: Setup;
}

/** Throws LabError when the cluster does not come up. */
export async function openSetup(setup: Setup): Promise<Lab> {
  const joined = joinedCluster(setup);
  const lab = await Lab.withFiles({
    nodes: namesOf(setup),
    files: (name) => [...(joined ? [] : configurationFiles(setup)), ...serviceFiles(setup, name)],
    hasSecondNetwork: setup.fittings?.secondNetwork === true,
  });
  return lab.prepare(async () => {
    for (const node of lab.nodes) {
      if (setup.fittings !== undefined) await node.shell(setup.fittings.prepare);
      await node.host.must(MAKE_DOWNLOAD);
      if (isPromotable(setup)) await node.shell(`mount --bind ${OCF_DIRECTORY} /usr/lib/ocf/resource.d`);
    }

    if (setup.service === "haproxy") await startBackEnd(lab.client);
    if (joined) await formCluster(lab, joined);
    else if (setup.frames === "sealed") await exchangeKeys(lab);
    await comeHome(lab);
  });
}

/** What an operator names to move the service: the promotable group, or the one with the address. */
export function groupOf(setup: Setup): string {
  if (setup.rules === "heartbeat-files") return `${WEB}/24/eth0`;
  return isPromotable(setup) ? "db" : "web";
}

/** With placement by `apply`; otherwise each node gets the files and reloads them. */
export async function reconfigure({ lab, setup }: Stage, edit: Edit): Promise<void> {
  const files = configurationFiles(setup, edit);
  if (setup.rules === "placement") {
    const joined = joinedCluster(setup, edit);
    if (joined) editConfiguration(lab.node("bravo"), joined.apply, NEW_FILE);
    else lab.node("bravo").write([{ path: NEW_FILE, text: files[0]?.text ?? "" }]);
    return void (await lab.systole("bravo", "apply", NEW_FILE));
  }
  for (const node of lab.nodes) node.write(files);
  for (const name of lab.names) await lab.systole(name, "reload");
}

/** Starts the daemons that do not run, and waits until alpha serves. */
export async function comeHome(lab: Lab): Promise<void> {
  for (const node of lab.nodes) if (!node.isLaunched()) await node.start();
  await atRest(lab, ({ owner, active }) => owner === "alpha" && active === lab.names.length);
}

/** Resolves to the node with the address, when it is the only one and all running daemons are stable and agree. Throws LabError otherwise. */
export async function atRest(
  lab: Lab,
  isRight: (view: { owner: string; active: number }) => boolean,
): Promise<string> {
  let seen = "";
  const look = async (): Promise<string | false> => {
    const [holder, ...others] = lab.holdersOf(WEB);
    seen = `the address is on ${[holder, ...others].join()}`;
    if (holder === undefined || others.length > 0) return false;
    for (const { name } of lab.nodes.filter((node) => node.isLaunched())) {
      const status = await lab.status(name);
      const owner = status?.groups.find(({ resources }) =>
        resources.some((one) => one.name.startsWith(WEB)),
      )?.owner;
      const active = status?.nodes.filter(({ state }) => state === "active").length ?? 0;
      seen += `; ${name}: owner ${owner}, ${active} active (${status?.why})`;
      if (status?.stable !== true || owner !== holder || !isRight({ owner, active })) return false;
    }
    return holder;
  };
  return await waitFor("the cluster to come to rest", look, {
    timeoutMs: PATIENCE_MS,
    everyMs: 200,
    describe: () => seen,
  });
}
