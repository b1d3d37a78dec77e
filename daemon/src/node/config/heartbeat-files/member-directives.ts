// Reads the directives of ha.cf that name nodes, ping nodes, and programs that work with the daemon; and `env`, which sets variables of scripts.
import { basename } from "node:path";
import { isPingHost, MAX_NODES, MAX_PING_HOSTS, NODE_NAME } from "../cluster-settings.js";
import type { Word } from "../config-file.js";
import type { Position, Problems } from "../problem.js";
import type { DirectiveReader, HaCfDraft } from "./directive-reader.js";

const readNodes: DirectiveReader = ({ directive, values }, draft, problems) => {
  if (values.length === 0)
    problems.error(directive, "node.no-name", "the name is missing; write `node NAME`");
  for (const word of values) {
    const name = word.text.toLowerCase();
    const earlier = draft.nodes.find((node) => node.value === name);
    if (!NODE_NAME.test(name)) {
      const message = `"${word.text}" cannot be the name of a node; write the name that \`uname -n\` prints on it`;
      problems.error(word, "node.invalid-name", message);
    } else if (earlier !== undefined) {
      const message = `node ${name} is already in line ${earlier.at.line}; delete one of the two, or correct its name`;
      problems.warning(word, "node.duplicate", message);
    } else if (draft.nodes.length >= MAX_NODES) {
      problems.error(word, "node.too-many", `more than ${MAX_NODES} nodes; delete some`);
    } else {
      draft.nodes.push({ value: name, at: word });
    }
  }
};

function addPing(
  draft: HaCfDraft,
  ping: { name: string; group: boolean; hosts: readonly string[]; at: Position },
  problems: Problems,
): void {
  const earlier = draft.pings.find((other) => other.name === ping.name);
  if (earlier !== undefined && !ping.group && !earlier.group) {
    const message = `${ping.name} is already in line ${earlier.at.line}; delete one of the two`;
    problems.warning(ping.at, "ping.duplicate", message);
  } else if (earlier !== undefined) {
    const message = `ping node ${ping.name} is already in line ${earlier.at.line}; delete one of the two`;
    problems.error(ping.at, "ping.duplicate", message);
  } else if (
    draft.pings.reduce((sum, other) => sum + other.hosts.length, ping.hosts.length) > MAX_PING_HOSTS
  ) {
    problems.error(ping.at, "ping.too-many", `more than ${MAX_PING_HOSTS} hosts to ping; delete some`);
  } else {
    draft.pings.push(ping);
  }
}

const readPing: DirectiveReader = ({ directive, values }, draft, problems) => {
  if (values.length === 0) {
    problems.error(directive, "ping.no-host", "the address is missing; write e.g. `ping 192.0.2.1`");
  }
  for (const word of values) {
    if (isPingHost(word.text)) {
      addPing(draft, { name: word.text, group: false, hosts: [word.text], at: word }, problems);
    } else {
      problems.error(
        word,
        "ping.invalid-host",
        `"${word.text}" is not an IP address; write e.g. the address of the gateway`,
      );
    }
  }
};

const readPingGroup: DirectiveReader = ({ directive, values }, draft, problems) => {
  const [name, ...hosts] = values;
  if (name === undefined || hosts.length === 0) {
    const message = "the name or the addresses are missing; write `ping_group NAME ADDRESS ADDRESS …`";
    problems.error(directive, "ping.no-host", message);
    return;
  }
  const bad = hosts.filter((host) => !isPingHost(host.text));
  for (const word of bad) {
    problems.error(word, "ping.invalid-host", `"${word.text}" is not an IP address; correct it`);
  }
  if (!NODE_NAME.test(name.text)) {
    const message = `"${name.text}" cannot be the name of a group; use letters, digits, dots and dashes`;
    problems.error(name, "ping.invalid-name", message);
  } else if (bad.length === 0) {
    const members = [...new Set(hosts.map((host) => host.text))];
    addPing(draft, { name: name.text, group: true, hosts: members, at: name }, problems);
  }
};

const VARIABLE = /^([A-Za-z_][A-Za-z0-9_]*)=(.*)$/;

const readEnvironment: DirectiveReader = ({ directive, values }, draft, problems) => {
  if (values.length === 0)
    problems.error(directive, "env.invalid", "the variable is missing; write `env NAME=value`");
  for (const word of values) {
    const [, name, value] = VARIABLE.exec(word.text) ?? [];
    if (name !== undefined && value !== undefined) draft.environment[name] = value;
    else
      problems.error(word, "env.invalid", `"${word.text}" does not set a variable; write \`env NAME=value\``);
  }
};

const MAX_CLIENTS = 64;
const MAX_ACCESS_ENTRIES = 256;

/** `respawn` and `failfast`. ipfail is built in and needs no program. */
const readClient: DirectiveReader = ({ directive, parameters, rest }, draft, problems) => {
  const [user, program] = parameters;
  if (user === undefined || program === undefined) {
    const message = `the user or the program is missing; write \`${directive.text} USER /path/program\``;
    problems.error(directive, "respawn.incomplete", message);
  } else if (!program.text.startsWith("/")) {
    problems.error(
      program,
      "path.relative",
      `"${program.text}" is not a full path; a full path begins with /`,
    );
  } else if (basename(program.text) === "ipfail") {
    draft.ipfail ??= program;
  } else if (draft.clients.length >= MAX_CLIENTS) {
    problems.error(directive, "respawn.too-many", `more than ${MAX_CLIENTS} programs; delete some`);
  } else {
    const command = rest.slice(rest.indexOf(user.text) + user.text.length).trim();
    const kind = directive.text === "failfast" ? "failfast" : "respawn";
    const client = { kind, user: user.text, program: program.text, command } as const;
    draft.clients.push({ value: client, at: directive });
  }
};

/** Names of a `uid=` or `gid=` list; undefined when it is invalid, which is reported. */
function accountList(word: Word, problems: Problems): { key: string; names: string[] } | undefined {
  const [, key, list] = /^(uid|gid)=(.*)$/.exec(word.text) ?? [];
  const names = list?.split(",").filter((name) => name !== "") ?? [];
  if (key !== undefined && names.length > 0) return { key, names };
  const message = `"${word.text}" is not a list of users or groups; write uid=USER,USER or gid=GROUP,GROUP without spaces`;
  problems.error(word, "apiauth.invalid", message);
  return undefined;
}

const readClientAccess: DirectiveReader = ({ directive, parameters }, draft, problems) => {
  const [name, ...lists] = parameters;
  if (name === undefined || lists.length === 0) {
    const message =
      "the name, or its users and groups, are missing; write `apiauth NAME uid=USER`, `gid=GROUP`, or both";
    problems.error(directive, "apiauth.invalid", message);
    return;
  }
  const earlier = draft.clientAccess.find(({ value }) => value.name === name.text);
  if (earlier !== undefined) {
    const message = `apiauth ${name.text} is already in line ${earlier.at.line}; write one line for both`;
    problems.error(name, "apiauth.duplicate", message);
    return;
  }
  if (draft.clientAccess.length >= MAX_ACCESS_ENTRIES) {
    problems.error(name, "apiauth.invalid", `more than ${MAX_ACCESS_ENTRIES} apiauth lines; delete some`);
    return;
  }
  const accounts = lists.map((word) => accountList(word, problems));
  const named = (key: string) => accounts.flatMap((list) => (list?.key === key ? list.names : []));
  const value = { name: name.text, users: named("uid"), groups: named("gid") };
  if (!accounts.includes(undefined)) draft.clientAccess.push({ value, at: name });
};

export const MEMBER_READERS: ReadonlyMap<string, DirectiveReader> = new Map([
  ["node", readNodes],
  ["ping", readPing],
  ["ping_group", readPingGroup],
  ["env", readEnvironment],
  ["respawn", readClient],
  ["failfast", readClient],
  ["apiauth", readClientAccess],
]);
