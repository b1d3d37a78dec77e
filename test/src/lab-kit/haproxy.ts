// HAProxy on the nodes of a lab, in front of a web server on the client's host.
import { fileURLToPath } from "node:url";
import { CLIENT } from "./cluster-files.js";
import type { ViewFile } from "./host-view.js";
import type { Host } from "./host.js";
import { hasProgram } from "./requirements.js";
import { LabError, waitFor } from "./wait.js";

export const WEB_SERVER = fileURLToPath(new URL("../../dist/lab-kit/web-server.js", import.meta.url));
const PORT = "8080";

export function haproxyFile(node: string): ViewFile {
  const text = `global
  nbthread 1
  maxconn 500
defaults
  mode http
  timeout connect 5s
  timeout client 60s
  timeout server 60s
listen web
  bind :80
  http-request set-header X-Node ${node}
  server one ${CLIENT}:${PORT}
`;
  return { path: "/etc/haproxy/haproxy.cfg", text };
}

/** Starts the server behind HAProxy. It ends with its host. Throws LabError when HAProxy is not installed. */
export async function startBackEnd(client: Host): Promise<void> {
  if (!hasProgram("haproxy")) throw new LabError("missing: haproxy (apt-get install haproxy)");
  client.spawn([process.execPath, WEB_SERVER, PORT], "ignore");
  const listens = async (): Promise<boolean> =>
    (await client.must(["ss", "-Htl", `sport = :${PORT}`])) !== "";
  await waitFor("the server behind HAProxy", listens, { timeoutMs: 20_000, everyMs: 50 });
}
