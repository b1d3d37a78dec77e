// `systole web enable` and `disable`: edit the key `web` of systole.yaml and apply it. Each daemon then sees to its own web UI, and is asked how that went.
import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { resolve } from "node:path";
import { everyNodeBut, isSameData, specOf } from "@systole/core";
import type { Files } from "@systole/core/files";
import {
  addressesIn,
  askNodes,
  type ChangeOptions,
  checked,
  EXIT_CODES,
  exitCodeOf,
  type FileChange,
  loadFileChange,
  type Machine,
  type NodeAnswer,
  sanitize,
  type Terminal,
} from "@systole/daemon/internal/host";
import type { Answer, Result } from "@systole/daemon/internal";
import {
  COMMON_NAME,
  covers,
  HOST_NAME,
  hostNamesOf,
  type KeyPair,
  makeCertificate,
  readKeyPair,
} from "./certificate.js";
import { webIn, withWeb } from "./edit-web.js";
import { type Login, loginFor, type LoginOptions } from "./logins.js";
import { type UiSetupQuestion, UiState, SET_UP_BY_HAND } from "./ui-keeper.js";
import { readNamedFile } from "./ui-unit.js";
import { NewFiles } from "./secret-files.js";
import { DEFAULT_PORT, type WebYaml } from "./settings.js";

export interface EnableOptions extends ChangeOptions, LoginOptions {
  readonly port?: number;
  readonly probe?: readonly string[];
  readonly cert?: string;
  readonly key?: string;
  readonly name?: readonly string[];
  readonly newCertificate?: boolean;
}

export interface DisableOptions extends ChangeOptions {
  readonly user?: string;
}

/** Two looks of a daemon at a web UI that does not start. */
const SETTLE_MS = 90_000;

export async function enable(machine: Machine, options: EnableOptions, terminal: Terminal): Promise<number> {
  return (await loadFileChange()).changeFile(
    machine,
    "web enable",
    options,
    terminal,
    async (change): Promise<Result> => {
      const { text, haDirectory } = change;
      const before = webIn(text);
      await requireFitNodes(machine, options.runDir, before === undefined);
      const files = new NewFiles(machine.files, haDirectory);
      const hosts = await hostsOf(change);
      const login = await loginFor(machine, options, before?.users ?? {}, haDirectory, files);
      const pair = await newKeyPair(machine, options, before, haDirectory, hosts.all);
      const web = {
        ...before,
        ...(pair !== undefined && { cert: files.add("crt", pair.cert), key: files.add("key", pair.key) }),
        users: login.users,
        ...(options.port !== undefined && { port: options.port }),
        ...(options.probe !== undefined && { probes: options.probe }),
      } as WebYaml;
      const applied = await applyWeb(change, web, files);
      if (isRefusal(applied)) return applied;
      const details = await detailsOf(machine.files, web, login, hosts, haDirectory);
      // The password is printed before anything else can fail.
      if (options.json !== true)
        terminal.out.write(
          linesOf(details, login)
            .map((line) => `${sanitize(line)}\n`)
            .join(""),
        );
      return {
        ...(applied.ok ? await settled(machine, applied, "serves the web UI", options.runDir) : applied),
        details,
      };
    },
  );
}

export async function disable(
  machine: Machine,
  options: DisableOptions,
  terminal: Terminal,
): Promise<number> {
  return (await loadFileChange()).changeFile(
    machine,
    "web disable",
    options,
    terminal,
    async (change): Promise<Answer> => {
      const { user } = options;
      const before = webIn(change.text);
      if (before === undefined)
        return {
          ok: true,
          changed: false,
          reason:
            "systole.yaml has no web UI; `systemctl disable --now systole-web` ends one that was set up by hand",
        };
      const others = Object.entries(before.users).filter(([name]) => name !== user);
      if (others.length === 0)
        throw new Error(
          `${user} is the last user; add another first, or end the web UI with \`systole web disable\``,
        );
      const web = user === undefined ? undefined : { ...before, users: Object.fromEntries(others) };
      const applied = await applyWeb(change, web, new NewFiles(machine.files, change.haDirectory));
      const done =
        user === undefined ? "has stopped the web UI and deleted its files" : `refuses the user ${user}`;
      return applied.ok ? settled(machine, applied, done, options.runDir) : applied;
    },
  );
}

async function ask(
  machine: Machine,
  question: UiSetupQuestion,
  runDir: string,
): Promise<readonly NodeAnswer<UiState>[]> {
  const answers = await askNodes(
    machine,
    runDir,
    "page-setup",
    question,
    question === "settle" ? { timeoutMs: SETTLE_MS } : {},
  );
  return answers.map((answer) => checked(answer, UiState));
}

async function requireFitNodes(machine: Machine, runDir: string, isFirst: boolean): Promise<void> {
  const obstacles = (await ask(machine, "unit", runDir)).flatMap((answer) => {
    const { node } = answer;
    if (answer.ok) return isFirst && answer.value.isByHand === true ? `${node}: ${SET_UP_BY_HAND}` : [];
    if (answer.code === "dead") return [];
    return `${node}: ${answer.reason}`;
  });
  if (obstacles.length > 0) throw new Error(`nothing was changed: ${obstacles.join("; ")}`);
}

async function applyWeb(change: FileChange, web: WebYaml | undefined, files: NewFiles): Promise<Answer> {
  const text = withWeb(change.text, web);
  if (text === change.text) return { ok: true, changed: false, reason: "" };
  await files.write();
  let mayBeUsed = false;
  try {
    const answer = await change.apply(text, [], true);
    mayBeUsed = !isRefusal(answer);
    return answer;
  } catch (error) {
    mayBeUsed = exitCodeOf(error) !== EXIT_CODES.error;
    throw error;
  } finally {
    if (!mayBeUsed) await files.delete();
  }
}

function isRefusal({ ok, changed, mayStillHappen }: Answer): boolean {
  return !ok && changed !== true && mayStillHappen !== true;
}

/** Waits for the nodes, and says which have done it. */
async function settled(machine: Machine, applied: Answer, done: string, runDir: string): Promise<Answer> {
  const answers = await ask(machine, "settle", runDir);
  const left = answers.flatMap((one) => {
    const isAway = !one.ok && one.code === "dead";
    const problem = one.ok ? one.value.problem : isAway ? undefined : one.reason;
    const words = problem ?? (one.ok ? one.value.instruction : "it is away, and follows when it is back");
    return words === undefined ? [] : { node: one.node, words, hasFailed: problem !== undefined };
  });
  const summary =
    left.length === answers.length ? [] : [`${everyNodeBut(left.map(({ node }) => node))} ${done}`];
  const reason = [...summary, ...left.map(({ node, words }) => `${node}: ${words}`)].join("; ");
  return { ...applied, ok: !left.some(({ hasFailed }) => hasFailed), reason };
}

/** The names and addresses by which clients may call the nodes. */
interface Hosts {
  readonly all: readonly string[];
  /** One address of each node, or its name. */
  readonly ofNodes: readonly string[];
  readonly ofGroups: readonly string[];
}

async function hostsOf(change: FileChange): Promise<Hosts> {
  const nodes = [...addressesIn(change.text)];
  const model = await change.modelOf(change.text);
  const ofGroups = (model?.groups ?? [])
    .flatMap(({ resources }) => resources)
    .flatMap(
      ({ name, agent }) => (agent === "ipaddr" && model && specOf(model, name)?.args[0]?.split("/")[0]) || [],
    );
  return {
    all: [...nodes.flat(2), ...ofGroups],
    ofNodes: nodes.map(([name, [first = name]]) => first),
    ofGroups,
  };
}

/** Undefined: the present one stays. */
async function newKeyPair(
  machine: Machine,
  options: EnableOptions,
  before: WebYaml | undefined,
  haDirectory: string,
  hosts: readonly string[],
): Promise<KeyPair | undefined> {
  const { cert, key = cert, name: names = [], newCertificate = false } = options;
  const read = (path: string): Promise<string | undefined> =>
    readNamedFile(machine.files, resolve(haDirectory, path)).catch(() => undefined);
  const present = before && { cert: await read(before.cert), key: await read(before.key) };
  if (key !== undefined) {
    if (cert === undefined) throw new Error("--key needs --cert");
    const given = await readKeyPair(machine, cert, key);
    return isSameData(given, present) ? undefined : given;
  }
  const wrong = names.find((name) => isIP(name) === 0 && !HOST_NAME.test(name));
  if (wrong !== undefined) throw new Error(`--name ${wrong}: write a host name or an address`);
  if (before === undefined || newCertificate)
    return makeCertificate(machine, [...hosts, ...names], haDirectory);
  if (present?.cert === undefined)
    throw new Error(
      `${before.cert} is missing on this node; run the command on another, or add --new-certificate`,
    );
  const certificate = new X509Certificate(present.cert);
  const lacking = names.filter((name) => !covers(certificate, name));
  if (lacking.length > 0)
    throw new Error(`the certificate is not for ${lacking.join(", ")}; add --new-certificate to replace it`);
  return undefined;
}

interface Details {
  /** The first follows a group, if one has an address. */
  readonly urls: readonly string[];
  readonly user: string;
  readonly password?: string | undefined;
  readonly certificate: string;
  readonly fingerprint: string;
  /** Names and addresses that have come since the certificate was made. */
  readonly uncovered: readonly string[];
}

async function detailsOf(
  files: Files,
  web: WebYaml,
  { user, password }: Login,
  hosts: Hosts,
  haDirectory: string,
): Promise<Details> {
  const path = resolve(haDirectory, web.cert);
  const certificate = new X509Certificate(await readNamedFile(files, path));
  const names = hostNamesOf(certificate);
  const chosen = names.filter((name) => name !== COMMON_NAME && !hosts.all.includes(name));
  const urls = [...chosen.slice(0, 1), ...hosts.ofGroups.slice(0, 1), ...hosts.ofNodes].map(
    (host) => `https://${host.includes(":") ? `[${host}]` : host}:${web.port ?? DEFAULT_PORT}`,
  );
  const uncovered = names.includes(COMMON_NAME) ? hosts.all.filter((host) => !covers(certificate, host)) : [];
  return { urls, user, password, certificate: path, fingerprint: certificate.fingerprint256, uncovered };
}

function linesOf(
  { urls: [url, ...others], user, password, certificate, fingerprint, uncovered }: Details,
  { users }: Login,
): readonly string[] {
  return [
    `web UI       ${url}`,
    ...(others.length > 0 ? [`also at      ${others.join(" ")}`] : []),
    `user         ${user}, who may ${users[user]?.actions === true ? "move and restart groups" : "read; --actions allows moves too"}`,
    `password     ${password === undefined ? "is not shown; --new-password makes another" : `${password} (shown only now)`}`,
    `certificate  ${certificate}${uncovered.length > 0 ? `, which is not for ${uncovered.join(", ")}; --new-certificate makes one that is` : ""}`,
    `SHA-256      ${fingerprint}`,
  ];
}
