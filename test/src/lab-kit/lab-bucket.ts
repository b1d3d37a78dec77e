// An S3 server on the gateway of a lab: SeaweedFS, with the bucket `votes`. It ends with the lab.
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { GATEWAY } from "./cluster-files.js";
import type { Lab } from "./lab.js";

const CONDA = fileURLToPath(new URL("../../../scripts/conda-seaweedfs.mjs", import.meta.url));
const CURL =
  "curl -sSf --noproxy * --aws-sigv4 aws:amz:us-east-1:s3 -H x-amz-content-sha256:UNSIGNED-PAYLOAD";
const START_MS = 120_000;

export const ENDPOINT = `http://${GATEWAY}:8333`;
export const TLS_ENDPOINT = `https://${GATEWAY}:8443`;
/** Each as `ID:SECRET`, by what it may do. */
export const KEYS = {
  admin: "ADMIN:admin-secret",
  write: "NODE:s3cr3t/of+the+nodes",
  read: "READER:read-secret",
};
const ACTIONS = {
  admin: ["Admin", "Read", "Write", "List"],
  write: ["Read", "Write", "List"],
  read: ["Read", "List"],
};

export interface LabBucket {
  /** The certificate of `TLS_ENDPOINT`, which has signed itself. */
  readonly caFile: string;
  /** Resolves to the body of the answer. */
  request(method: "GET" | "PUT" | "DELETE", path: string, body?: string): Promise<string>;
}

export async function startBucket(lab: Lab): Promise<LabBucket> {
  const program = execFileSync(process.execPath, [CONDA], { encoding: "utf8" }).trim();
  const directory = join(lab.directory, "bucket");
  mkdirSync(directory);
  const identities = (["admin", "write", "read"] as const).map((name) => {
    const [accessKey, secretKey] = KEYS[name].split(":");
    return { name, credentials: [{ accessKey, secretKey }], actions: ACTIONS[name] };
  });
  writeFileSync(join(directory, "s3.json"), JSON.stringify({ identities }));
  const certificate = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=bucket -addext subjectAltName=IP:${GATEWAY} -keyout tls.key -out tls.pem`;
  execFileSync("openssl", certificate.split(" "), { cwd: directory, stdio: "ignore" });
  const server = `-dir=. -ip=${GATEWAY} -master.volumeSizeLimitMB=16 -volume.max=100 -master.telemetry=false`;
  const s3 = "-s3 -s3.config=s3.json -s3.port.https=8443 -s3.cert.file=tls.pem -s3.key.file=tls.key";
  // Its parts find each other by sockets with fixed names in /tmp, so it gets its own.
  const script = `exec 3< ${program}; mount --bind ${directory} /tmp; cd /tmp; exec /proc/self/fd/3 server ${server} ${s3} > log 2>&1`;
  lab.gateway.spawn(["unshare", "--mount", "bash", "-ec", script], "ignore");
  const request: LabBucket["request"] = (method, path, body) =>
    lab.gateway.must([
      ...`${CURL} -u ${KEYS.admin} -X ${method} ${ENDPOINT}/votes${path}`.split(" "),
      ...(body === undefined ? [] : ["-H", "content-type: text/plain", "--data-binary", body]),
    ]);
  const succeeds = (path: string, body?: string) => (): Promise<boolean> =>
    request("PUT", path, body).then(
      () => true,
      () => false,
    );
  await lab.until("the bucket", succeeds(""), START_MS);
  // A new server takes one object, and then none for 15 s, until it has made its volumes.
  for (const name of ["first", "second"])
    await lab.until(`its ${name} object`, succeeds(`/${name}`, "text"), START_MS);
  return { caFile: join(directory, "tls.pem"), request };
}
