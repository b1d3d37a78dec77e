// The settings of the cluster, each value with its line. Both ha.cf and systole.yaml are parsed into this form, from which the checks and the model
// are made.
import { isIP, isIPv4, isIPv6 } from "node:net";
import type { ClientAccess, ClientProgram } from "@systole/core";
import { nameInGroup, type Failback } from "@systole/core/ports";
import { clusterProblem } from "@systole/sdk/internal/broker-names";
import type { Word } from "./config-file.js";
import type { Located, Position, Problems } from "./problem.js";

/** A network medium. Whether it is IPv6 follows from the address. */
export type Medium =
  | {
      readonly kind: "ucast";
      readonly interface: string;
      readonly address: string;
      /** The node that has this address; not known from ha.cf. */
      readonly node?: string;
      /** This node's address in the same network, from `nodes`. */
      readonly source?: string;
      readonly port: number;
      readonly at: Position;
    }
  | {
      readonly kind: "bcast";
      readonly interface: string;
      readonly source?: string;
      readonly port: number;
      readonly at: Position;
    }
  | {
      readonly kind: "mcast";
      readonly interface: string;
      readonly group: string;
      readonly port: number;
      /** Hop limit for IPv6. */
      readonly ttl: number;
      readonly loop: boolean;
      readonly at: Position;
    };

/** A serial port, by the path of its device. */
export interface SerialPort {
  readonly device: string;
  readonly at: Position;
}

/** An MQTT broker through which the nodes talk. */
export interface Broker {
  /** The broker's host, with a number behind it when another entry has the same host. */
  readonly name: string;
  /** Without user and password. */
  readonly url: string;
  readonly prefix?: string;
  readonly at: Position;
}

/** A fence device of heartbeat (`stonith`), with its parameters or with the file that holds them. */
export interface StonithLine {
  /** The node that may use it, lower-case, or `*`. */
  readonly from: string;
  readonly type: string;
  /** As written, in the order that the type wants. */
  readonly parameters?: string;
  readonly configFile?: string;
  readonly at: Position;
}

export interface PingNode {
  readonly name: string;
  readonly group: boolean;
  readonly hosts: readonly string[];
  readonly at: Position;
}

export type TimeName = "keepalive" | "deadtime" | "warntime" | "initdead" | "deadping";

export interface ClusterSettings {
  /** The file that the settings are from, so that advice can use its syntax. */
  readonly writtenIn: "ha.cf" | "systole.yaml";
  /** Lower-case, in the order of the file, each once. */
  readonly nodes: readonly Located<string>[];
  readonly pings: readonly PingNode[];
  readonly media: readonly Medium[];
  readonly serialPorts: readonly SerialPort[];
  readonly brokers: readonly Broker[];
  readonly clusterName: Located<string> | undefined;
  /** Bits per second, of all serial ports. */
  readonly baud: number;
  /** In milliseconds. A time that is absent has a default: timings.ts. */
  readonly times: Readonly<Partial<Record<TimeName, Located<number>>>>;
  readonly maxRetransmitDelayMs: number;
  readonly hopFudge: number;
  readonly innerSignature: boolean;
  /** Whole messages above a threshold are compressed, instead of single fields that ask for it. */
  readonly traditionalCompression: boolean;
  readonly compressionThresholdKib: number;
  readonly failback: Located<Failback> | undefined;
  /** The line that enables ipfail; undefined: it is off. */
  readonly ipfail: Position | undefined;
  /** Programs beside the daemon, without ipfail, which is built in. */
  readonly clients: readonly Located<ClientProgram>[];
  readonly clientAccess: readonly Located<ClientAccess>[];
  readonly watchdog: Located<string> | undefined;
  readonly stonith: readonly StonithLine[];
  readonly uuidFrom: "file" | "nodename";
  readonly autoJoin: Located<"none" | "other" | "any"> | undefined;
  readonly logsRefusedFrames: boolean;
  readonly logFile: string | undefined;
  readonly debugFile: string | undefined;
  /** A syslog facility; undefined for none. */
  readonly logFacility: string | undefined;
  readonly debugLevel: number;
  /** Variables of scripts, without the prefix `HA_`: the directives of ha.cf as written, and those of `env`. */
  readonly environment: Readonly<Record<string, string>>;
}

/** A group of resources as haresources or `groups` of systole.yaml names it. */
export interface WrittenGroup {
  /** The group's name; absent: that of its first resource. */
  readonly key?: string;
  /** Lower-case. */
  readonly node: Word;
  /** As written; at least one. */
  readonly resources: readonly Word[];
}

/** The name of each resource in the cluster: as written, with a number when an earlier group has the same service. */
export function memberNames(groups: readonly WrittenGroup[]): ReadonlyMap<Word, string> {
  const named = new Map<string, number>();
  return new Map(
    groups.flatMap(({ resources }) =>
      resources.map((word) => {
        const number = (named.get(word.text) ?? 0) + 1;
        named.set(word.text, number);
        return [word, nameInGroup(word.text, number)] as const;
      }),
    ),
  );
}

// Defaults and bounds that hold in both files.

export const DEFAULT_UDP_PORT = 694;
export const DEFAULT_COMPRESSION_THRESHOLD_KIB = 2;
/** Nothing larger is ever sent, compressed or not. */
export const MAX_THRESHOLD_KIB = 2048;
export const DEFAULT_BAUD = 19_200;
export const BAUD_RATES: readonly number[] = [9600, 19_200, 38_400, 57_600, 115_200, 230_400, 460_800];
/** @limit Configuration: Nodes. */
export const MAX_NODES = 100;
/** @limit Configuration: Links under `media`. */
export const MAX_MEDIA = 64;
// As many as the plugin transport-mqtt takes.
/** @limit Configuration: MQTT brokers. */
export const MAX_BROKERS = 16;
/** @limit Configuration: Hosts to ping. */
export const MAX_PING_HOSTS = 64;
export const MAX_STONITH_LINES = 64;
/** @limit Configuration: Groups. */
export const MAX_GROUPS = 1000;
/** @limit Configuration: Resources of a group. */
export const MAX_RESOURCES_OF_GROUP = 1024;
export const SYSLOG_FACILITIES =
  "auth authpriv cron daemon ftp kern lpr mail news syslog user uucp local0 local1 local2 local3 local4 local5 local6 local7".split(
    " ",
  );

export const NODE_NAME = /^[a-z0-9_](?:[a-z0-9._-]{0,98}[a-z0-9_])?$/i;
export const STONITH_TYPE = /^(?:external\/)?[A-Za-z0-9_][A-Za-z0-9_.-]*$/;
const HOST_NAME = /^[a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?$/i;
/** IFNAMSIZ without its terminator, and the characters that the kernel refuses. */
export const INTERFACE_NAME = /^[^\s/:]{1,15}$/;

export function isPingHost(text: string): boolean {
  return isIP(text) !== 0 || (HOST_NAME.test(text) && !/^[\d.]+$/.test(text));
}

export function isMulticastGroup(text: string, family: 4 | 6): boolean {
  if (family === 6) return isIPv6(text) && /^ff/i.test(text);
  const first = Number(text.split(".")[0]);
  return isIPv4(text) && first >= 224 && first <= 239;
}

/** Whether an IPv6 address names no interface behind its `%`, or `device`. */
export function fitsInterface(address: string, device: string): boolean {
  const [, zone] = address.split("%");
  return zone === undefined || zone === device;
}

/** Where the frames of a medium go; undefined for the interface's own broadcast address. */
export function mediumTarget(medium: Medium): string | undefined {
  if (medium.kind === "bcast") return undefined;
  return medium.kind === "ucast" ? medium.address : medium.group;
}

export function sameMedium(one: Medium, other: Medium): boolean {
  return (
    one.kind === other.kind &&
    one.interface === other.interface &&
    one.port === other.port &&
    mediumTarget(one) === mediumTarget(other)
  );
}

/** False when the file has the same medium already: that is reported, and the medium is used once. */
export function isFirst(
  what: "medium" | "port" | "broker",
  earlier: { readonly at: Position } | undefined,
  at: Position,
  problems: Problems,
): boolean {
  if (earlier === undefined) return true;
  const message = `the same ${what} is already in line ${earlier.at.line}, and is used once; delete one of the two`;
  problems.warning(at, "medium.duplicate", message);
  return false;
}

/** `host`, with a number behind it when another broker has that name: one host may have two protocols. */
export function uniqueBrokerName(host: string, brokers: readonly Broker[]): string {
  const isTaken = (name: string): boolean => brokers.some((broker) => broker.name === name);
  let name = host;
  for (let number = 2; isTaken(name); number += 1) name = `${host}-${String(number)}`;
  return name;
}

/** The cluster's name is validated only where it is used: in the topics of brokers. */
export function checkClusterName(
  { writtenIn, brokers, clusterName }: Pick<ClusterSettings, "writtenIn" | "brokers" | "clusterName">,
  problems: Problems,
): void {
  const [first] = brokers;
  if (first === undefined) return;
  if (clusterName === undefined) {
    const setting = writtenIn === "ha.cf" ? "cluster NAME" : "cluster: NAME";
    const message = `the cluster has no name, so it shares its topics on this broker with every other cluster without a name; write \`${setting}\`, the same on all nodes`;
    return problems.warning(first.at, "cluster.unnamed", message);
  }
  const problem = clusterProblem(clusterName.value);
  if (problem === undefined) return;
  const message = `"${clusterName.value}" cannot be part of a topic: ${problem}`;
  problems.error(clusterName.at, "cluster.invalid-name", message);
}
