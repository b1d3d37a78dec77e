// `systole web` for a node of a lab. It runs outside the node's network, on the loopback address of the machine, so that a browser there reaches it.
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { hashSync } from "bcryptjs";
import type { LabNode } from "./lab-node.js";
import { LAUNCHER } from "./programs.js";
import { LabError } from "./wait.js";

const WEB_CONFIG = "/etc/ha.d/web.yml";

export interface LabWeb {
  /** With the name and password of an operator. */
  readonly url: string;
  close(): Promise<void>;
}

/** `groups`: it runs as the user nobody, with only these groups. Throws LabError when it does not start. */
export async function startWeb(node: LabNode, groups?: readonly string[]): Promise<LabWeb> {
  const password = randomBytes(12).toString("hex");
  node.write([{ path: WEB_CONFIG, text: `basic_auth_users: { operator: "${hashSync(password, 4)}" }\n` }]);
  const user = groups === undefined ? [] : ["--reuid=65534", "--regid=65534", `--groups=${groups.join(",")}`];
  const options = [
    "--listen=127.0.0.1:0",
    "--operator=operator",
    `--web-config=${node.outside(WEB_CONFIG)}`,
    `--run-dir=${node.outside("/run/systole")}`,
  ];
  const child = spawn("setpriv", [
    ...user,
    "--pdeathsig=TERM",
    process.execPath,
    LAUNCHER,
    "web",
    ...options,
  ]);
  const closed = once(child, "close");
  let errors = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (errors = (errors + text).slice(-2000)));
  const [line] = await Promise.race([once(createInterface(child.stdout), "line"), closed]);
  const address = /http:\/\/(\S+)/.exec(String(line))?.[1];
  if (address === undefined) throw new LabError(`systole web did not start: ${errors}`);
  return {
    url: `http://operator:${password}@${address}/`,
    close: async () => {
      child.kill();
      await closed;
    },
  };
}
