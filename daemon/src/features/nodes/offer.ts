// Makes the configuration of a joining machine from that of this node: with its name, and with its own addresses and interfaces.
import { relative, resolve } from "node:path";
import { isSameData } from "@systole/core";
import type { Machine } from "../../kit/machine.js";
import { holds } from "../../kit/subnets.js";
import { DEFAULT_UDP_PORT } from "../../node/config/cluster-settings.js";
import { filesNamedIn } from "../../node/config/named-files.js";
import { settingsOf } from "../../node/config/systole-yaml/reader.js";
import type { SystoleYaml } from "../../node/config/systole-yaml/schema.js";
import type { SettingChange } from "../../node/reconfigure/change-log.js";
import { addressesIn, withListedNodes } from "../../node/reconfigure/edit-systole-yaml.js";
import type { Hello, Offer, OwnAddress } from "./join-messages.js";
import { withChanges } from "../../node/reconfigure/start-settings.js";

/** As they are written in a systole.yaml without errors. */
type Written = Pick<SystoleYaml, "media" | "overrides">;

/** @limit Commands: Size of a secret file that `join` passes on. The new machine must have the file. */
const MAX_FILE_BYTES = 256 * 1024;

/** The first UDP medium. Machines join on the TCP port of the same number. */
export function firstMedium(systoleYaml: string): { readonly interface?: string; readonly port: number } {
  const { media = [] } = settingsOf(systoleYaml) as Written;
  const [first] = media.flatMap((one) => one.unicast ?? one.broadcast ?? one.multicast ?? []);
  return { ...first, port: first?.port ?? DEFAULT_UDP_PORT };
}

export interface OfferInit {
  readonly systoleYaml: string;
  readonly haDirectory: string;
  readonly hasPlacement: boolean;
  readonly hello: Hello;
  /** The address from which the machine connects. */
  readonly source: string;
}

/** Throws if the machine cannot be reached over the media. `addresses`: its own, as `nodes` has them. `changes`: what the other files need under `overrides`. */
export async function offerFor(
  machine: Machine,
  init: OfferInit,
): Promise<{ offer: Offer; addresses: readonly string[]; changes: SettingChange[] }> {
  const { systoleYaml, hello, haDirectory, hasPlacement } = init;
  const { media = [], overrides = {} } = settingsOf(systoleYaml) as Written;
  if (media.some(({ unicast }) => unicast?.address !== undefined))
    throw new Error(
      "the links send to fixed addresses, which a new node does not have; on each node, move them to `nodes` as `address`, and restart the daemon",
    );
  const networks = media.flatMap(({ unicast }, position) =>
    unicast === undefined ? [] : { position, written: unicast.interface ?? "" },
  );
  const own = networks.map((one, network) => ({ ...one, ...addressOn(network, init) }));
  const renamed = own.filter((one) => one.interface !== one.written);
  const before = overrides[hello.name];
  const interfaces = Object.fromEntries(renamed.map((one) => [one.written, one.interface]));
  // A machine that takes the place of another gets its own names.
  const { interfaces: _former, ...others } = before ?? {};
  const override = { ...others, ...(renamed.length > 0 && { interfaces }) };
  const after = Object.keys(override).length > 0 ? override : undefined;
  const changes = isSameData(before, after) ? [] : [{ path: ["overrides", hello.name], before, after }];
  const text = withChanges(systoleYaml, changes);
  const addresses = own.map(({ address }) => address);
  const listed = withListedNodes(text, { add: { [hello.name]: addresses } }, hasPlacement);
  return {
    offer: {
      say: "offer",
      systoleYaml: listed,
      files: await filesOf(machine, systoleYaml, haDirectory),
      givesPlugins: true,
      listsFiles: true,
    },
    addresses,
    changes,
  };
}

/** The one that the operator has chosen, or one in the subnet of another node. On the first network the address that connects comes before these. */
function addressOn(network: number, { systoleYaml, hello, source }: OfferInit): OwnAddress {
  const others = [...addressesIn(systoleYaml)].filter(([name]) => name !== hello.name);
  const taken = others.map(([, addresses]) => addresses[network]);
  const near = hello.addresses.filter((own) => taken.some((address) => holds(own, address)));
  const routed = network === 0 ? hello.addresses.filter(({ address }) => address === source) : [];
  const chosen = hello.chosen[network];
  const [found] =
    chosen === undefined
      ? [...routed.filter((one) => near.includes(one)), ...near, ...routed]
      : hello.addresses.filter(({ address }) => address === chosen);
  if (found === undefined)
    throw new Error(
      `${hello.name} has no address ${chosen ?? `in the network of ${taken[0]}`}; give it one, or name its addresses with --address, one for each network`,
    );
  const owner = others.find(([, addresses]) => addresses.includes(found.address));
  if (owner !== undefined)
    throw new Error(
      `${found.address} is the address of ${owner[0]}; give this machine another, or delete that node first`,
    );
  return found;
}

/** The files in the directory of the configuration that it names. The machine must have all others itself. */
export async function filesOf(
  machine: Machine,
  systoleYaml: string,
  haDirectory: string,
): Promise<Offer["files"]> {
  const files: [string, string][] = [];
  for (const written of filesNamedIn(settingsOf(systoleYaml))) {
    const path = resolve(haDirectory, written);
    const found = path.startsWith(`${haDirectory}/`)
      ? await machine.files.info(path).catch(() => undefined)
      : undefined;
    if (found?.isFile() === true && found.size <= MAX_FILE_BYTES)
      files.push([
        relative(haDirectory, path),
        await machine.files.read(path).then((bytes) => bytes.toString("base64")),
      ]);
  }
  return Object.fromEntries(files);
}
