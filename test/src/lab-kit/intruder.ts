// A program on the lab's gateway for tests of bad input: it receives what the nodes broadcast or multicast, and sends them forged frames.
import type { ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { ClassicAuthenticator } from "@systole/auth-classic";
import { sealFrame } from "@systole/core/message";
import type { Message } from "@systole/core/ports";
import type { Lab } from "./lab.js";

const PROGRAM = fileURLToPath(new URL("../../dist/lab-kit/packet-port.js", import.meta.url));
const HEARD_LIMIT = 1000;

interface HeardPacket {
  readonly from: string;
  readonly bytes: Buffer;
}

export class Intruder {
  /** Oldest first; the last thousand. */
  readonly heard: HeardPacket[] = [];
  private readonly port: ChildProcess;

  constructor(lab: Lab) {
    this.port = lab.gateway.spawn([process.execPath, PROGRAM, "694"], ["pipe", "pipe", "inherit"]);
    this.port.stdin?.on("error", () => undefined);
    if (this.port.stdout === null) return;
    createInterface({ input: this.port.stdout }).on("line", (line) => {
      const [from = "", text = ""] = line.split(" ");
      this.heard.push({ from, bytes: Buffer.from(text, "base64") });
      if (this.heard.length > HEARD_LIMIT) this.heard.shift();
    });
  }

  send(address: string, bytes: Uint8Array): void {
    this.port.stdin?.write(`${address} ${Buffer.from(bytes).toString("base64")}\n`);
  }

  close(): void {
    this.port.stdin?.end();
  }
}

type Method = "md5" | "sha1";

/** Signs with one key, as an entry of authkeys does. */
export function signer(key: string, index = 3, method: Method = "md5"): ClassicAuthenticator {
  return new ClassicAuthenticator({ sign: index, keys: [{ index, method, key }] });
}

/** The key of the lab's clusters. */
export const CLUSTER_KEY = signer("Hello!");

/** Any bytes between `###` and `%%%`, with a valid signature. */
export function signedBody(body: Uint8Array, by = CLUSTER_KEY): Buffer {
  const signed = Buffer.concat([Buffer.from("###\n"), body, Buffer.from("%%%\n")]);
  const signature = by.sign(signed);
  return Buffer.concat([signed, Buffer.from(`${String(signature.length)}:${signature},`)]);
}

export function signedFrame(message: Message, by = CLUSTER_KEY): Buffer {
  return Buffer.from(sealFrame(message, by, { innerSignature: true }));
}

/** The time in seconds, as heartbeat writes it. */
export function stampNow(): string {
  return Math.floor(Date.now() / 1000).toString(16);
}
