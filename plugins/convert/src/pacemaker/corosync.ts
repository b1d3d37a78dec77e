// Converts the members of a Pacemaker cluster, with the links, times and votes of corosync.conf.
import { isIP } from "node:net";
import { advised } from "@systole/sdk";
import type { Conversion, SourceFile } from "@systole/sdk/daemon";
import { addressKeys, unlessEmpty, type Draft } from "../draft.js";
import { linesOf, numberIn, parseBlocks, rootOf, splitAt, Unreadable, type Statement } from "../statement.js";
import { Attributes, type NodeAttributes } from "./cib-values.js";
import { parseBoolean, writtenDuration } from "../values.js";

const LINKS = [0, 1, 2, 3, 4, 5, 6, 7];

export const AGENT_STATE =
  'An agent keeps its state here, such as which replica has the newest data. It was left out, because it may be out of date by the time Systole starts. Before you stop Pacemaker, read "Replicated databases" in docs/guides/migrate-from-pacemaker.md.';

export function parseCorosync(source: SourceFile): Statement {
  const lines = linesOf(source).map((line) => ({
    ...line,
    text: line.text.trim().replace(/^(\w+)\s*:/, "$1 "),
  }));
  return parseBlocks(rootOf(source), lines, "#");
}

export interface PacemakerFiles {
  readonly cib: Statement;
  /** Empty if the file was not given. */
  readonly corosync: Statement;
  /** The settings of SBD. Empty if the file was not given. */
  readonly sbd: Statement;
  readonly properties: Attributes;
  readonly around: Conversion;
  readonly draft: Draft;
}

/** Adds nodes, media and timings. `isState`: the attribute belongs to an agent, which could never delete it from the configuration. */
export function addNodes(files: PacemakerFiles, isState: (attribute: string) => boolean): NodeAttributes {
  const { cib, corosync, around, draft } = files;
  const nodes = nodesOfCib(cib, isState);
  for (const { name } of around.nodes) nodes.set(name, nodes.get(name) ?? new Map());
  const listed = nodeList(files, [...nodes.keys()]);
  for (const name of listed.keys()) nodes.set(name, nodes.get(name) ?? new Map());
  if (nodes.size === 0)
    throw new Unreadable(
      cib.at,
      "it names no nodes; also give corosync.conf, or --nodes NAME=ADDRESS,NAME=ADDRESS",
    );
  if (nodes.size > around.format.maxNodes)
    throw new Unreadable(cib.at, `it has more than ${around.format.maxNodes} nodes; divide the cluster`);
  const links = LINKS.flatMap((link) => {
    const written = [...nodes.keys()].map((name) => ({
      name,
      ring: listed.get(name)?.one(`ring${link}_addr`),
    }));
    const addresses = written.flatMap(
      ({ name, ring }) =>
        around.nodes.find((one) => link === 0 && one.name === name)?.address ?? addressOf(ring, around) ?? [],
    );
    if (addresses.length === nodes.size) return [addresses];
    for (const { ring } of written)
      ring?.report(
        "This link was left out, because the address of a node is unknown. Write IP addresses for all nodes, and convert again.",
      );
    return [];
  });
  draft.settings.nodes = new Map(
    [...nodes].map(([name, attributes], index) => {
      const weight = listed.get(name)?.one("quorum_votes")?.as(numberIn(0, 1000));
      const { site, "#id": _, ...others } = Object.fromEntries(attributes);
      return [
        name,
        {
          ...addressKeys(links.flatMap((link) => link[index] ?? [])),
          weight: weight === 1 ? undefined : weight,
          site,
          attributes: unlessEmpty(others),
        },
      ];
    }),
  );
  addMedia(links, files);
  const totem = new Attributes(corosync.all("totem"));
  const perNodeMs = totem.get("token_coefficient")?.as(numberIn(0, 60_000)) ?? 650;
  const deadMs = Math.round(
    (totem.get("token")?.as(numberIn(500, 600_000)) ?? 3000) + Math.max(0, nodes.size - 2) * perNodeMs,
  );
  draft.settings.timings = {
    keepalive: writtenDuration(Math.min(1000, Math.round(deadMs / 10))),
    deadtime: writtenDuration(deadMs),
    initdead: writtenDuration(Math.max(60_000, 2 * deadMs)),
  };
  return nodes;
}

function nodesOfCib(
  cib: Statement,
  isState: (attribute: string) => boolean,
): Map<string, ReadonlyMap<string, string>> {
  const nodes = new Map<string, ReadonlyMap<string, string>>();
  for (const node of cib.all("node")) {
    if (!["member", "normal"].includes(node.value("type") ?? "member")) {
      node.report(
        "Systole has no remote or ping nodes of this kind. Install Systole on the machine, and add it under `nodes`.",
      );
      continue;
    }
    const name = node.first.toLowerCase();
    const attributes = Attributes.of("instance_attributes", node);
    const states = ["standby", "maintenance"];
    for (const state of states)
      if (attributes.flag(state) === true)
        attributes
          .get(state)
          ?.report(
            `This node will run groups. To prevent that, run ${advised`systole node ${state} ${name}`} after the start.`,
          );
    for (const pair of attributes.sets.flatMap(({ children }) => children))
      if (isState(pair.key)) pair.report(AGENT_STATE);
    const fixed = attributes.pairs((key) => !states.includes(key) && !isState(key));
    const pairs = new Map([...(nodes.get(name) ?? []), ...fixed]);
    const id = node.value("id");
    nodes.set(name, id === undefined ? pairs : pairs.set("#id", id));
  }
  return nodes;
}

/** The entries of `nodelist` by the name of their node. An entry may have only an address. */
function nodeList(
  { corosync, around }: PacemakerFiles,
  known: readonly string[],
): ReadonlyMap<string, Statement> {
  const listed = new Map<string, Statement>();
  for (const entry of corosync.all("nodelist").flatMap((list) => list.all("node"))) {
    entry.one("nodeid");
    const written = (entry.value("name") ?? entry.value("ring0_addr") ?? "").toLowerCase();
    const name =
      isIP(written) === 0
        ? (known.find((one) => one === written || one === splitAt(written, ".")[0]) ?? written)
        : (around.nodes.find(({ address }) => address === written)?.name ??
          known.find((one) => around.addressOf(one) === written));
    if (name === undefined || name === "" || listed.has(name))
      entry.report(
        "The name of this node is unknown, or used twice. Convert again with --nodes NAME=ADDRESS,NAME=ADDRESS.",
      );
    else listed.set(name, entry);
  }
  return listed;
}

/** Debian's /etc/hosts gives the machine's own name a loopback address, which is of no use to peers. */
function addressOf(ring: Statement | undefined, around: Conversion): string | undefined {
  if (ring === undefined || isIP(ring.first) !== 0) return ring?.first;
  const address = around.addressOf(ring.first);
  return address?.startsWith("127.") === true ? undefined : address;
}

function addMedia(links: readonly (readonly string[])[], { corosync, around, draft }: PacemakerFiles): void {
  const device = (index: number, addresses: readonly string[]): string => {
    const found =
      around.interfaces[index] ??
      addresses.flatMap((address) => (isIP(address) === 0 ? [] : (around.interfaceFor(address) ?? [])))[0];
    if (found === undefined)
      draft.todo(
        `The interface eth${index} under \`media\` is a guess. Convert on a node with its corosync.conf, or with --interface NAME.`,
      );
    return found ?? `eth${index}`;
  };
  const rings = corosync.all("totem").flatMap((totem) => totem.all("interface"));
  if (links.length > 0) {
    draft.settings.media = links.map((addresses, index) => ({
      unicast: { interface: device(index, addresses) },
    }));
    return;
  }
  draft.settings.media = (rings.length > 0 ? rings : [undefined]).map((ring, index) => {
    const name = device(index, [ring?.value("bindnetaddr") ?? ""]);
    const group = ring?.value("mcastaddr");
    if (group !== undefined)
      return { multicast: { interface: name, group, ttl: ring?.one("ttl")?.as(numberIn(1, 255)) } };
    draft.todo(
      "The addresses of the nodes are unknown, so they use broadcast. Also give corosync.conf, or --nodes NAME=ADDRESS,NAME=ADDRESS.",
    );
    return { broadcast: { interface: name } };
  });
}

function quorumOptions({ cib, corosync }: PacemakerFiles): Attributes {
  return new Attributes([...corosync.all("quorum"), ...cib.all("quorum")]);
}

/** Whether the converted cluster gets the quorum `majority`. */
export function hasMajority(files: PacemakerFiles, nodes: number): boolean {
  const isIgnored = files.properties.get("no-quorum-policy")?.first.toLowerCase() === "ignore";
  return !isIgnored && nodes >= (quorumOptions(files).flag("auto_tie_breaker") === true ? 2 : 3);
}

/** Adds the quorum. Returns the value of `no-quorum`. */
export function addQuorum(files: PacemakerFiles, nodes: number, mayFreeze: boolean): string {
  const { properties, draft } = files;
  const options = quorumOptions(files);
  const policy = properties.get("no-quorum-policy");
  const word = policy?.first.toLowerCase() ?? "stop";
  const hasTieBreaker = options.flag("auto_tie_breaker") === true;
  options.get("two_node")?.as(parseBoolean);
  const expected = options.get("expected_votes");
  if (expected !== undefined && Number(expected.first) !== nodes)
    expected.report(
      "Systole expects the votes of all nodes under `nodes`. Check the list, and each `weight`.",
    );
  if (!hasMajority(files, nodes)) {
    if (nodes > 1)
      draft.todo(
        "There is no quorum, so a node that reaches no peer fences it if it can, and serves, also after its own start. Add a witness or a ping node (docs/explanation/quorum.md), and remove `no-quorum`.",
        policy,
      );
    return "ignore";
  }
  if (hasTieBreaker)
    draft.todo(
      "`tieBreaker: lowest` means the first node in the alphabet, not the lowest node id. For another node, write `tieBreaker: [NAME]`.",
    );
  const given = {
    tieBreaker: hasTieBreaker ? "lowest" : undefined,
    waitForAll: options.flag("wait_for_all"),
    lastManStanding: options.flag("last_man_standing"),
    windowMs: options.get("last_man_standing_window")?.as(numberIn(1000, 3_600_000)),
  };
  draft.plugins.push({ use: "quorum-majority", with: unlessEmpty(given) });
  draft.settings.quorum = ["majority"];
  if (word === "stop" || (word === "freeze" && mayFreeze)) return word;
  policy?.report(
    "A node without quorum stops its groups instead. The other choice is `no-quorum: freeze`, which needs a fence device, and rules out fencing by watchdog.",
  );
  return "stop";
}
