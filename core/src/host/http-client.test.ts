import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { text } from "node:stream/consumers";
import { expect, it, onTestFinished } from "vitest";
import { HttpClient } from "./http-client.js";

/** A server that can ignore its present connections, as if a gateway had dropped them. */
async function serving(answer: RequestListener = (_, response) => response.end("ok")) {
  const [connections, dropped] = [[] as Socket[], new Set<Socket>()];
  const server = createServer(
    (request, response) => dropped.has(request.socket) || answer(request, response),
  );
  server.on("connection", (socket) => connections.push(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const client = new HttpClient();
  onTestFinished(() => {
    client.close();
    server.close().closeAllConnections();
  });
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  return { client, url, connections, drop: () => connections.forEach((one) => dropped.add(one)) };
}

it("uses a connection again", async () => {
  const { client, url, connections } = await serving();
  await client.fetch(url);
  await client.fetch(url);
  expect(connections).toHaveLength(1);
});

it("uses none of the earlier connections after a timeout", async () => {
  const { client, url, connections, drop } = await serving();
  await Promise.all([1, 2, 3].map(() => client.fetch(url)));
  drop();
  await expect(client.fetch(url, { signal: AbortSignal.timeout(50) })).rejects.toHaveProperty(
    "name",
    "TimeoutError",
  );
  expect(await (await client.fetch(url, { signal: AbortSignal.timeout(3000) })).text()).toBe("ok");
  expect(connections).toHaveLength(4);
});

it("ends a call whose answer stalls", async () => {
  const { client, url } = await serving((_, response) => void response.write("o"));
  await expect(client.fetch(url, { signal: AbortSignal.timeout(50) })).rejects.toHaveProperty(
    "name",
    "TimeoutError",
  );
});

it("opens a new connection for each call with `connection: close`", async () => {
  const { client, url, connections } = await serving();
  for (const headers of [{}, { connection: "close" }, { connection: "close" }])
    await client.fetch(url, { headers });
  expect(connections).toHaveLength(3);
});

it("sends a body with its length, and follows no redirect", async () => {
  const { client, url } = await serving(async (request, response) => {
    const { method, headers } = request;
    response
      .writeHead(307, { location: "/" })
      .end(`${method} ${headers["content-length"]} ${await text(request)}`);
  });
  const answer = await client.fetch(url, { method: "PUT", body: "ü" });
  expect([answer.status, await answer.text()]).toEqual([307, "PUT 2 ü"]);
  expect(await (await client.fetch(url, { method: "PUT" })).text()).toBe("PUT 0 ");
  expect(await (await client.fetch(url)).text()).toBe("GET undefined ");
});

it("rejects an answer that is too long", async () => {
  const { client, url } = await serving();
  await expect(client.fetch(url, {}, 1)).rejects.toThrow("longer than 1 bytes");
});

it("goes through a proxy if it is given one", async () => {
  const { url } = await serving((request, response) => response.end(request.url));
  const client = new HttpClient({ proxyEnv: { http_proxy: url } });
  onTestFinished(() => client.close());
  expect(await (await client.fetch("http://127.0.0.1:9/there")).text()).toBe("http://127.0.0.1:9/there");
});
