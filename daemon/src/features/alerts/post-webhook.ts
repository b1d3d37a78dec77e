// Posts JSON to a URL. A module of its own, because Node.js needs 30 ms and 4 MB to load TLS, and most daemons send to no webhook.
import { Agent } from "node:http";
import { Agent as SecureAgent } from "node:https";
import { postOver } from "@systole/sdk/functions/node";

const MAX_ANSWER_BYTES = 65_536;

/** Rejects when there is no response. Redirects are not followed. */
export function postWebhook(url: URL, body: string, signal: AbortSignal): Promise<Response> {
  // Without keepAlive the connection ends with the answer.
  const agent = url.protocol === "https:" ? new SecureAgent() : new Agent();
  const headers = { "content-type": "application/json", "user-agent": "systole" };
  return postOver(agent, url, { headers, body, signal }, MAX_ANSWER_BYTES);
}
