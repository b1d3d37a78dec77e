// The plugin for Hetzner tells errors apart by their codes, and not by their messages.
import { listen } from "@systole/sdk/functions/node";
import { VirtualClock } from "@systole/sdk/testkit";
import { expect, it, onTestFinished } from "vitest";
import { codeOf, HetznerApi } from "../../../plugins/cloud-hetzner/src/api.js";

const { signal } = new AbortController();

async function apiThatAnswers(status: number, body: object): Promise<HetznerApi> {
  const server = await listen({ fetch: async () => Response.json(body, { status }) }, { port: 0 });
  onTestFinished(() => server.close());
  return new HetznerApi({
    api: server.url,
    token: async () => "t",
    lookEveryMs: 10,
    clock: new VirtualClock(),
  });
}

it.each([
  [404, "not_found", true],
  [400, "invalid_input", false],
])("HTTP %i with the code %s means that a server is gone: %s", async (status, code, isGone) => {
  const api = await apiThatAnswers(status, { error: { code, message: "(not_found)" } });
  expect(api.isNotFound(await api.server("1", signal).catch((error: unknown) => error))).toBe(isGone);
});

it("knows the code of an action that has failed", async () => {
  const error = { code: "floating_ip_assigned", message: "no" };
  const api = await apiThatAnswers(201, { action: { id: 1, command: "assign", status: "error", error } });
  expect(codeOf(await api.act("/", signal).catch((thrown: unknown) => thrown))).toBe(error.code);
});

it.each([
  [403, false],
  [422, true],
])("after HTTP %i a token may write: %s", async (status, mayWrite) => {
  const api = await apiThatAnswers(status, { error: { code: "other", message: "HTTP 403: no" } });
  const [{ status: outcome }] = await Promise.allSettled([api.testToken("1", signal)]);
  expect(outcome === "fulfilled").toBe(mayWrite);
});
