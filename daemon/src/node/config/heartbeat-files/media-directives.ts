// Reads the directives of ha.cf that name media: `bcast`, `ucast`, `mcast`, `serial` and `mqtt`. Each takes the UDP port that stands above it.
import { isIPv4, isIPv6 } from "node:net";
import { posix } from "node:path";
import { prefixProblem, readBrokerUrl, shortName } from "@systole/sdk/internal/broker-names";
import { definedFields } from "../../../kit/defined-fields.js";
import {
  DEFAULT_UDP_PORT,
  fitsInterface,
  INTERFACE_NAME,
  isFirst,
  isMulticastGroup,
  MAX_BROKERS,
  MAX_MEDIA,
  sameMedium,
  uniqueBrokerName,
  type Broker,
  type Medium,
} from "../cluster-settings.js";
import { parseBoolean, parseInteger, type Word } from "../config-file.js";
import type { Problems } from "../problem.js";
import type { DirectiveLine, DirectiveReader, HaCfDraft } from "./directive-reader.js";

function isInterface(word: Word, problems: Problems): boolean {
  if (INTERFACE_NAME.test(word.text) && word.text !== "." && word.text !== "..") return true;
  const message = `"${word.text}" cannot be the name of an interface; write e.g. eth0, without an alias`;
  problems.error(word, "interface.invalid-name", message);
  return false;
}

function addMedium(draft: HaCfDraft, medium: Medium, problems: Problems): void {
  const earlier = draft.media.find((other) => sameMedium(other, medium));
  if (!isFirst("medium", earlier, medium.at, problems)) return;
  if (draft.media.length < MAX_MEDIA) draft.media.push(medium);
  else problems.error(medium.at, "medium.too-many", `more than ${MAX_MEDIA} links; delete some`);
}

/** The port of the last `udpport` above the medium. */
function port(draft: HaCfDraft): number {
  return draft.udpPort?.value ?? DEFAULT_UDP_PORT;
}

const readBroadcast: DirectiveReader = ({ directive, values }, draft, problems) => {
  if (directive.text === "udp") {
    problems.warning(directive, "directive.renamed", "`udp` is the old name of `bcast`; write `bcast`");
  }
  if (values.length === 0) {
    problems.error(directive, "medium.incomplete", "the interface is missing; write e.g. `bcast eth0`");
  }
  for (const word of values) {
    if (isInterface(word, problems)) {
      addMedium(draft, { kind: "bcast", interface: word.text, port: port(draft), at: word }, problems);
    }
  }
};

/** The parameters; undefined when there are too few or too many, which is reported. */
function exactly(count: number, line: DirectiveLine, form: string, problems: Problems): Word[] | undefined {
  const { parameters, directive } = line;
  if (parameters.length === count) return [...parameters];
  const surplus = parameters[count];
  if (surplus !== undefined) reportSurplus(surplus, form, problems);
  else problems.error(directive, "medium.incomplete", `a value is missing; write \`${form}\``);
  return undefined;
}

function reportSurplus(word: Word, form: string, problems: Problems): void {
  problems.error(word, "medium.surplus", `"${word.text}" is one value too many; write \`${form}\``);
}

function unicast(form: string, family: 4 | 6): DirectiveReader {
  const isAddress = family === 4 ? isIPv4 : isIPv6;
  return (line, draft, problems) => {
    const [device, address] = exactly(2, line, form, problems) ?? [];
    if (device === undefined || address === undefined) return;
    const deviceIsGood = isInterface(device, problems);
    if (!isAddress(address.text) && !(family === 4 && isHostName(address.text))) {
      const message = `"${address.text}" is not an IPv${family} address; write \`${form}\``;
      problems.error(address, "address.invalid", message);
    } else if (isMulticastGroup(address.text, family)) {
      const message = `"${address.text}" is a multicast group; write a \`mcast\` line, or the address of the peer`;
      problems.error(address, "address.invalid", message);
    } else if (!fitsInterface(address.text, device.text)) {
      const message = `the address names another interface; write \`%${device.text}\` after it, or remove its \`%\` part`;
      problems.error(address, "address.invalid", message);
    } else if (deviceIsGood) {
      const medium = { interface: device.text, address: address.text, port: port(draft), at: device };
      addMedium(draft, { kind: "ucast", ...medium }, problems);
    }
  };
}

/** A host name is resolved later, by the machine that reads the file. */
function isHostName(text: string): boolean {
  return /^[a-z\d][a-z\d.-]*$/i.test(text) && /[a-z]/i.test(text);
}

function multicast(form: string, family: 4 | 6): DirectiveReader {
  const groups = family === 4 ? "224.0.0.0 to 239.255.255.255" : "ff00::/8";
  const most = family === 4 ? 4 : 255;
  return (line, draft, problems) => {
    const [device, group, portWord, ttlWord, loopWord] = exactly(5, line, form, problems) ?? [];
    if (!device || !group || !portWord || !ttlWord || !loopWord) return;
    const port = parseInteger(portWord.text, 1, 65_535);
    const ttl = parseInteger(ttlWord.text, 0, most);
    const loop = /^[01]$/.test(loopWord.text) ? parseBoolean(loopWord.text) : undefined;
    const groupIsGood = isMulticastGroup(group.text, family) && fitsInterface(group.text, device.text);
    if (!groupIsGood) {
      const message = `"${group.text}" is not a multicast group; write an address from ${groups}`;
      problems.error(group, "address.not-multicast", message);
    }
    if (port === undefined) {
      problems.error(portWord, "port.invalid", `"${portWord.text}" is not a UDP port; write 1 to 65535`);
    }
    if (ttl === undefined) {
      problems.error(
        ttlWord,
        "ttl.invalid",
        `"${ttlWord.text}" is not possible; write a number from 0 to ${most}, usually 1`,
      );
    }
    if (loop === undefined) {
      problems.error(loopWord, "loop.invalid", `"${loopWord.text}" is not possible; write 0 or 1, usually 0`);
    }
    if (!isInterface(device, problems) || !groupIsGood) return;
    if (port === undefined || ttl === undefined || loop === undefined) return;
    const medium = { interface: device.text, group: group.text, port, ttl, loop, at: device };
    addMedium(draft, { kind: "mcast", ...medium }, problems);
  };
}

const BROKER_FORM = "mqtt URL [TOPIC-PREFIX]";

/** Systole's own directive `mqtt`. Further settings of a broker are in systole.yaml. */
const readBroker: DirectiveReader = ({ directive, parameters }, draft, problems) => {
  const [url, prefix, surplus] = parameters;
  if (url === undefined)
    return problems.error(directive, "medium.incomplete", `the broker is missing; write \`${BROKER_FORM}\``);
  if (surplus !== undefined) return reportSurplus(surplus, BROKER_FORM, problems);
  const read = readBrokerUrl(url.text);
  if (!read.ok) return problems.error(url, "broker.invalid-url", read.hint);
  if (!isPrefix(prefix, problems)) return;
  const name = uniqueBrokerName(shortName(read.address), draft.brokers);
  addBroker(draft, definedFields({ name, url: url.text, prefix: prefix?.text, at: url }), problems);
};

function isPrefix(word: Word | undefined, problems: Problems): boolean {
  const problem = word === undefined ? undefined : prefixProblem(word.text);
  if (word === undefined || problem === undefined) return true;
  problems.error(word, "broker.invalid-prefix", `a topic cannot begin with "${word.text}": ${problem}`);
  return false;
}

function addBroker(draft: HaCfDraft, broker: Broker, problems: Problems): void {
  const earlier = draft.brokers.find(({ url, prefix }) => url === broker.url && prefix === broker.prefix);
  if (!isFirst("broker", earlier, broker.at, problems)) return;
  if (draft.brokers.length < MAX_BROKERS) draft.brokers.push(broker);
  else problems.error(broker.at, "medium.too-many", `more than ${MAX_BROKERS} brokers; delete some`);
}

const MAX_PATH_CHARACTERS = 255;

/** Ports for a null-modem cable. Their speed is `baud`, wherever it stands. */
const readSerial: DirectiveReader = ({ directive, values }, draft, problems) => {
  if (values.length === 0) {
    problems.error(directive, "medium.incomplete", "the device is missing; write e.g. `serial /dev/ttyS0`");
  }
  for (const word of values) {
    const device = posix.normalize(word.text);
    const earlier = draft.serialPorts.find((port) => port.device === device);
    if (!word.text.startsWith("/") || device.length > MAX_PATH_CHARACTERS) {
      const message = `"${word.text}" is not the full path of a device; write e.g. /dev/ttyS0`;
      problems.error(word, "path.relative", message);
    } else if (isFirst("port", earlier, word, problems)) {
      const isFree = draft.media.length + draft.serialPorts.length < MAX_MEDIA;
      if (isFree) draft.serialPorts.push({ device, at: word });
      else problems.error(word, "medium.too-many", `more than ${MAX_MEDIA} links; delete some`);
    }
  }
};

export const MEDIA_READERS: ReadonlyMap<string, DirectiveReader> = new Map([
  ["bcast", readBroadcast],
  ["udp", readBroadcast],
  ["ucast", unicast("ucast INTERFACE ADDRESS-OF-THE-PEER", 4)],
  ["ucast6", unicast("ucast6 INTERFACE ADDRESS-OF-THE-PEER", 6)],
  ["mcast", multicast("mcast INTERFACE GROUP PORT TTL LOOP", 4)],
  ["mcast6", multicast("mcast6 INTERFACE GROUP PORT HOPS LOOP", 6)],
  ["serial", readSerial],
  ["mqtt", readBroker],
]);
