// The programs that every simulated machine has. `systole` is the real one.
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { basename } from "node:path";
import { loggerOf } from "@systole/core/ports";
import type { Program, SimulatedProcess } from "./process.js";
import { type DaemonHost, runCommandLine, runNode } from "./product.js";

/** The time that Node.js needs to start and to load the program. */
const LOAD_MS = [80, 250] as const;

const systole: Program = async (process, args) => {
  const { host, launch, ports: machine } = process;
  await process.sleep(host.world.random.between(...LOAD_MS));
  const terminal = {
    out: { write: launch.out, hasColours: false },
    err: { write: launch.err, hasColours: false },
  };
  return runCommandLine(machine, args, terminal, (options) =>
    runNode({ machine, host: daemonHost(process, args) }, options, terminal),
  );
};

function daemonHost(process: SimulatedProcess, args: readonly string[]): DaemonHost {
  const { host, handlers } = process;
  const log = loggerOf(
    (level, name, fields) => level !== "debug" && process.isAlive && host.note(name, fields, level),
  );
  const nothing = (): undefined => undefined;
  return {
    environment: process.launch.env,
    self: { look: () => ({}) },
    openLog: () => ({ log, reopen: nothing, close: async () => undefined }),
    openNotifySocket: () => ({
      send: (text) => void (process.isAlive && host.systemd.notify(process, text)),
      close: nothing,
    }),
    watchdog: () => watchdogOf(process),
    execute: (env) => process.execute((next) => systole(next, args), { ...env }),
    onCrash: (crashed) => (handlers.on("crash", crashed), () => void handlers.off("crash", crashed)),
    countOpen: () => async () => ({}),
  };
}

function watchdogOf({ host }: SimulatedProcess): ReturnType<DaemonHost["watchdog"]> {
  const { card, world, bootId } = host;
  const disarm = (): boolean => card.emit("watchdog disarmed");
  return {
    fences: false,
    feed(timeoutMs) {
      if (host.watchdog === undefined) return { armed: false, reason: "this machine has no watchdog" };
      disarm();
      card.once(
        "watchdog disarmed",
        world.after(timeoutMs, () => card.hasPower && host.bootId === bootId && host.watchdog?.()),
      );
      return { armed: true, timeoutMs };
    },
    reset: () => host.watchdog?.(),
    stopFeeding: () => undefined,
    close: (isOrderly) => void (isOrderly && disarm()),
    disarmLeftover: () => undefined,
  };
}

/** Runs another program in this process. */
const delegate: Program = (process, [command = "", ...args]) => {
  const program = process.host.programs.get(basename(command));
  return program === undefined
    ? (process.launch.err(`${command}: not found\n`), 127)
    : program(process, args);
};

/** The real `openssl` makes the certificate. */
const openssl: Program = ({ calls }, args) => {
  const option = (name: string): string => args[args.indexOf(name) + 1] ?? "";
  const names = [...calls.text(option("-config")).matchAll(/^(IP|DNS)\.\d+ = (.*)$/gm)].map(
    ([, kind, name]) => `${kind}:${name}`,
  );
  const words = [
    ...args.slice(0, args.indexOf("-config")),
    "-subj",
    "/CN=systole-web",
    "-addext",
    `subjectAltName=${names.join()}`,
    "-keyout",
    "-",
  ];
  const [key = "", cert = ""] = execFileSync("openssl", words, { encoding: "utf8", stdio: "pipe" }).split(
    /(?=-----BEGIN)/,
  );
  calls.write(option("-keyout"), key);
  calls.write(option("-out"), cert);
  return 0;
};

/** Of the page only its certificate is simulated. */
const page: Program = async (process) => {
  const { calls, host } = process;
  await process.sleep(LOAD_MS[1]);
  const event = `tls/${/LISTEN=:(\d+)/.exec(calls.text("/run/systemd/system/systole-web.service.d/zz-systole.conf"))?.[1]}`;
  const show = (answer: (fingerprint: string) => void): void =>
    answer(
      new X509Certificate(JSON.parse(calls.text("/run/systole/web/files/web.yml")).tls_server_config.cert)
        .fingerprint256,
    );
  host.card.on(event, show);
  process.own(() => host.card.off(event, show));
  host.systemd.notify(process, "READY=1");
  return new Promise(() => undefined);
};

/** Knows only the rules with which a drill cuts the machine off for a time. */
const nft: Program = ({ host, launch }) => {
  const { card, lan, world, name } = host;
  const seconds = /timeout (\d+)s/.exec(launch.input ?? "")?.[1];
  card.emit("rules deleted");
  if (seconds === undefined) return 0;
  const end = lan.drop((from, to) => from === name || to === name);
  card.once("rules deleted", end);
  world.after(Number(seconds) * 1000, end);
  return 0;
};

export const PROGRAMS: Readonly<Record<string, Program>> = {
  systole,
  "systole-web": page,
  openssl,
  nft,
  node: (process, args) => systole(process, args.slice(args.findIndex((word) => !word.startsWith("-")) + 1)),
  nice: (process, args) => delegate(process, args.slice(2)),
  // Only `sh -c "PROGRAM WORDS"`.
  sh: (process, [, line = ""]) => delegate(process, line.split(" ")),
  true: () => 0,
  false: () => 1,
  echo: ({ launch }, args) => (launch.out(`${args.join(" ")}\n`), 0),
  cat: ({ launch }) => (launch.out(launch.input ?? ""), 0),
  sleep: (process, [seconds]) => process.sleep(Number(seconds) * 1000).then(() => 0),
  reboot: ({ host }) => (void host.reboot(), 0),
};
