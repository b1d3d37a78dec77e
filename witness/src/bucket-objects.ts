// The objects of an S3 bucket as stores of texts. The version of a text is its ETag, and each write has a condition.
import { type Clock, errorText, pause, timeLimit } from "@systole/sdk";
import { type Fetch, httpFetch, readBody } from "@systole/sdk/http";
import { AwsV4Signer } from "aws4fetch";
import { type BucketAddress, objectUrl, REGION } from "./bucket-address.js";
import type { TextStore } from "./leases.js";
import { MAX_ATTEMPTS, RETRY_PAUSE_MS } from "./question.js";
import { MAX_CALL_BYTES } from "./registers.js";

export interface BucketObjectsInit {
  readonly address: BucketAddress;
  /** `ID:SECRET`. */
  readonly key: string;
  readonly clock: Clock;
  readonly fetch?: Fetch | undefined;
}

interface ObjectRequest {
  readonly name: string;
  /** Absent: the object is read. */
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

interface Reply {
  readonly status: number;
  readonly headers: Headers;
  readonly body: string;
  /** The code of an error, such as `NoSuchKey`, or "". */
  readonly code: string;
}

/** The pauses of all attempts add up to more than a second, because some servers accept only one write a second for an object. */
const LONGEST_PAUSE_MS = 400;
/** A refusal by a server whose clock differs by more is repeated with its time. S3 accepts a difference of 15 minutes. */
const SKEW_MS = 60_000;
/** 409: another write to the object is under way. */
const PASSING = new Set([408, 409, 429, 500, 502, 503, 504]);

export class BucketObjects {
  readonly #init: BucketObjectsInit;
  #keyPair: ReturnType<typeof keyPairOf>;
  #address: BucketAddress;
  /** The server's clock minus this node's monotonic clock. Only signatures use it. */
  #aheadMs: number;

  /** Throws TypeError if the key has another form. */
  constructor(init: BucketObjectsInit) {
    this.#init = init;
    this.#keyPair = keyPairOf(init.key);
    this.#address = init.address;
    this.#aheadMs = init.clock.wallMs() - init.clock.nowMs();
  }

  useKey(key: string): void {
    this.#keyPair = keyPairOf(key);
  }

  /** The objects `CLUSTER.ENDING`. A write whose answer was lost is repeated, so it may have been made although it returns false. */
  store(ending: string, attemptMs: number): TextStore {
    return {
      read: async (cluster, signal) => {
        const reply = await this.#send({ name: `${cluster}.${ending}` }, attemptMs, signal);
        if (reply.code === "NoSuchKey") return undefined;
        const version = reply.headers.get("etag");
        if (reply.status !== 200 || version === null) throw new Error(this.#reasonOf(reply, "read"));
        return { text: reply.body, version };
      },
      write: async (cluster, body, over, signal) => {
        const headers = over === undefined ? { "if-none-match": "*" } : { "if-match": over };
        const reply = await this.#send({ name: `${cluster}.${ending}`, body, headers }, attemptMs, signal);
        if (reply.status === 412 || reply.code === "NoSuchKey") return false;
        if (reply.status !== 200 || !reply.headers.has("etag"))
          throw new Error(this.#reasonOf(reply, "write"));
        return true;
      },
    };
  }

  /** Repeats the request after a passing failure. Rejects with the last one. */
  async #send(request: ObjectRequest, attemptMs: number, signal: AbortSignal): Promise<Reply> {
    let reason = "the request was cancelled";
    for (let attempt = 0; attempt < MAX_ATTEMPTS && !signal.aborted; attempt += 1) {
      const { region } = this.#address;
      const dateMs = this.#init.clock.nowMs() + this.#aheadMs;
      try {
        const reply = await this.#attempt(request, dateMs, timeLimit(attemptMs, signal));
        const isCorrected = reply.status !== 200 && this.#learn(reply, region, dateMs);
        if (!isCorrected && !PASSING.has(reply.status)) return reply;
        reason = this.#reasonOf(reply, request.body === undefined ? "read" : "write");
        if (isCorrected) continue;
      } catch (error) {
        if (attempt === 0 || !signal.aborted) reason = `no answer: ${causeOf(error)}`;
      }
      if (attempt < MAX_ATTEMPTS - 1)
        await pause(this.#init.clock, Math.min(RETRY_PAUSE_MS * 2 ** attempt, LONGEST_PAUSE_MS), signal);
    }
    throw new Error(reason);
  }

  async #attempt(
    { name, body, headers }: ObjectRequest,
    dateMs: number,
    signal: AbortSignal,
  ): Promise<Reply> {
    const [url, method] = [objectUrl(this.#address, name), body === undefined ? "GET" : "PUT"];
    const signed = await new AwsV4Signer({
      ...this.#keyPair,
      url,
      method,
      // `fetch` would add a Content-Type, and Ceph refuses one that is not signed.
      allHeaders: true,
      headers: {
        ...headers,
        ...(body !== undefined && { "content-type": "text/plain" }),
        "x-amz-content-sha256": await sha256(body ?? ""),
      },
      service: "s3",
      region: this.#address.region,
      datetime: new Date(dateMs).toISOString().replaceAll(/[:-]|\.\d+/g, ""),
    }).sign();
    // A server that compresses an answer changes its ETag. Proxies change this header, so it is not signed.
    signed.headers.set("accept-encoding", "identity");
    const init = { method, headers: signed.headers, body: body ?? null, signal, redirect: "manual" } as const;
    const response = await (this.#init.fetch?.(url, init) ?? httpFetch(url, init, MAX_CALL_BYTES));
    const text = await readBody(response, MAX_CALL_BYTES);
    if (text === undefined) throw new Error(`${name} has more than ${MAX_CALL_BYTES} bytes`);
    const code = response.ok ? "" : (elementOf(text, "Code") ?? "");
    return { status: response.status, headers: response.headers, body: text, code };
  }

  /** Takes the region or the time from a refusal. Returns whether the request had another. The `Location` of a redirect is never followed. */
  #learn({ status, headers, body }: Reply, region: string, dateMs: number): boolean {
    if (![301, 307, 400, 401, 403].includes(status)) return false;
    const named = headers.get("x-amz-bucket-region") ?? elementOf(body, "Region") ?? region;
    const isElsewhere = named !== region && REGION.test(named);
    if (isElsewhere) this.#address = { ...this.#address, region: named };
    const serverMs = Date.parse(headers.get("date") ?? "");
    const isSkewed = Math.abs(serverMs - dateMs) > SKEW_MS;
    if (isSkewed) this.#aheadMs = serverMs - this.#init.clock.nowMs();
    return isElsewhere || isSkewed;
  }

  #reasonOf({ status, code, body }: Reply, action: "read" | "write"): string {
    const { bucket, prefix, endpoint } = this.#address;
    const server = endpoint?.host ?? "Amazon S3";
    if (code === "NoSuchBucket") return `${server} has no bucket ${bucket}; create it first`;
    if (code === "InvalidAccessKeyId")
      return `${server} does not know the access key ID${endpoint ? "" : "; for another provider, give its endpoint"}`;
    if (code === "SignatureDoesNotMatch") return "the secret does not belong to the access key ID";
    if (code === "AccessDenied")
      return `the key may not ${action} ${bucket}/${prefix}*; allow s3:GetObject and s3:PutObject there, and s3:ListBucket on the bucket`;
    if (status === 501 && action === "write")
      return `${server} has no conditional writes; use another server`;
    if (status >= 300 && status < 400)
      return `${server} redirects the request; give the endpoint and the region of the bucket`;
    if (code === "" && !PASSING.has(status))
      return `${server} answers with HTTP ${status}, but not as an S3 server; check the endpoint`;
    return [`${server} answers with HTTP ${status} ${code}`.trim(), elementOf(body, "Message") ?? []]
      .flat()
      .join(": ");
  }
}

function keyPairOf(key: string): { readonly accessKeyId: string; readonly secretAccessKey: string } {
  const [, accessKeyId, secretAccessKey] = /^([!-9;-~]+):([ -~]+)$/.exec(key.trim()) ?? [];
  if (accessKeyId === undefined || secretAccessKey === undefined)
    throw new TypeError("write the key of a bucket as ID:SECRET, with the access key ID and its secret");
  return { accessKeyId, secretAccessKey };
}

/** The text of an element in the XML of an error, if it is fit for a log. */
function elementOf(xml: string, name: string): string | undefined {
  return [...xml.matchAll(/<(\w{1,20})>([ -;=-~]{1,200})<\//g)].find(([, tag]) => tag === name)?.[2];
}

/** What the versions of OpenSSL say of an answer in plain text. */
const NOT_TLS = /wrong version number|packet length too long/;

function causeOf(error: unknown): string {
  const text = errorText(error);
  if (NOT_TLS.test(text))
    return "the server does not speak TLS on that port; correct the port, or begin the endpoint with http://";
  return /self.signed|unable to (verify|get)/.test(text)
    ? `${text.split(";")[0]}; \`ca\` names an authority of one's own`
    : text;
}

async function sha256(text: string): Promise<string> {
  const bytes = new Uint8Array(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(text)));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}
