// A network segment for tests: three nodes and a client in network namespaces that a bridge joins.
import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

const PROGRAM = fileURLToPath(new URL("../../dist/testing/move-programs.js", import.meta.url));
const HOSTS = ["a", "b", "c", "d"] as const;
export type HostName = (typeof HOSTS)[number];

/** The tests need root, iproute2, and nftables. With CI=true they run in any case, and fail if something is missing. */
export const canMakeSegment =
  process.env["CI"] === "true" ||
  (process.getuid?.() === 0 &&
    spawnSync("unshare", ["-n", "nft", "list", "tables"]).status === 0 &&
    spawnSync("ip", ["netns", "list"]).status === 0);

/** A program on one host. It answers each line of input with a line. */
export class HostProgram {
  readonly child: ChildProcess;
  /** Its error output. */
  complaints = "";
  readonly #lines: AsyncIterator<string>;

  constructor(command: string, args: readonly string[]) {
    this.child = spawn(command, [...args], { stdio: ["pipe", "pipe", "pipe"] });
    this.child.stderr?.setEncoding("utf8").on("data", (text: string) => (this.complaints += text));
    if (this.child.stdout === null) throw new Error("no output");
    this.#lines = createInterface({ input: this.child.stdout })[Symbol.asyncIterator]();
  }

  async line(): Promise<string> {
    const { value, done } = await this.#lines.next();
    if (done === true) throw new Error(`it has ended: ${this.complaints}`);
    return value;
  }

  async ask(line: string): Promise<unknown> {
    this.child.stdin?.write(`${line}\n`);
    return JSON.parse(await this.line());
  }
}

/** Hosts `a` to `d` have eth0 with 10.77.0.1 to .4 and fd77::1 to ::4. `c` is the client. */
export class Segment {
  readonly #prefix = `systole-move-${process.pid}`;
  readonly #programs: HostProgram[] = [];

  async build(): Promise<void> {
    for (const name of ["sw", ...HOSTS]) this.#ip(`netns add ${this.#prefix}-${name}`);
    this.ip("sw", "link add br0 type bridge");
    this.ip("sw", "link set br0 up");
    for (const [index, name] of HOSTS.entries()) {
      this.ip(name, `link add eth0 type veth peer name v${name} netns ${this.#prefix}-sw`);
      this.ip("sw", `link set v${name} master br0 up`);
      this.ip(name, "link set lo up");
      this.ip(name, "link set eth0 up");
      this.ip(name, `address add 10.77.0.${index + 1}/24 dev eth0`);
      this.ip(name, `address add fd77::${index + 1}/64 dev eth0 nodad`);
    }
    // The kernel needs some time before it uses the link-local addresses.
    while (HOSTS.some((name) => this.ip(name, "-6 address show tentative") !== ""))
      await new Promise((resolve) => setTimeout(resolve, 50));
  }

  ip(host: HostName | "sw", args: string): string {
    return this.#ip(`-n ${this.#prefix}-${host} ${args}`);
  }

  mac(host: HostName): string {
    return /ether (\S+)/u.exec(this.ip(host, "link show eth0"))?.[1] ?? "";
  }

  /** The hardware address that the client finds for an address now. Empty: no host answers. */
  async owner(address: string): Promise<string> {
    this.ip("c", `neigh flush to ${address} dev eth0`);
    this.ip("c", `neigh replace ${address} dev eth0 use`);
    await new Promise((resolve) => setTimeout(resolve, 100));
    return /lladdr (\S+)/u.exec(this.ip("c", `neigh show ${address} dev eth0`))?.[1] ?? "";
  }

  /** The rules of nftables on a host. Empty: none. */
  rules(host: HostName): string {
    return this.run(host, "nft", "list", "ruleset");
  }

  run(host: HostName, ...command: readonly string[]): string {
    return this.#run("ip", ["netns", "exec", `${this.#prefix}-${host}`, ...command]);
  }

  /** `host` does not reach the next two ARP questions of `asking`. */
  loseQuestions(host: HostName, asking: HostName): void {
    const rule = `ether saddr ${this.mac(asking)} arp operation request numgen inc mod 1000 < 2 drop`;
    const chain = `chain in { type filter hook input priority -10; ${rule}; }`;
    this.run(host, "nft", `table arp lost { ${chain}; }`);
  }

  /** Starts `move-programs.js` on a host, and resolves when it is ready. */
  async start(host: HostName, ...args: readonly string[]): Promise<HostProgram> {
    const words = ["netns", "exec", `${this.#prefix}-${host}`, process.execPath, PROGRAM, ...args];
    const program = new HostProgram("ip", words);
    this.#programs.push(program);
    await program.line();
    return program;
  }

  async remove(): Promise<void> {
    for (const { child } of this.#programs) {
      if (child.exitCode !== null || child.signalCode !== null) continue;
      child.kill("SIGKILL");
      await once(child, "exit");
    }
    for (const name of ["sw", ...HOSTS]) spawnSync("ip", ["netns", "delete", `${this.#prefix}-${name}`]);
  }

  #ip(args: string): string {
    return this.#run("ip", args.split(" "));
  }

  #run(command: string, args: readonly string[]): string {
    return execFileSync(command, args, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
  }
}
