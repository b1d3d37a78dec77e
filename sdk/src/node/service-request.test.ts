// Tests that a check is limited in time and size, whatever the server answers.
import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createTcpServer } from "node:net";
import type { AddressInfo } from "node:net";
import type { ServiceRequest } from "@systole/core/ports";
import { afterEach, expect, it } from "vitest";
import { RealClock } from "../real-clock.js";
import { askHttp, MAX_BODY_BYTES, requestProblem } from "./service-request.js";

let servers: { close(): unknown }[] = [];
afterEach(() => {
  for (const server of servers) server.close();
  servers = [];
});

async function requestFrom(server: Server | ReturnType<typeof createTcpServer>, timeoutMs = 5000) {
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const request = { url: new URL(`http://site.invalid:${port}/`), address: "127.0.0.1", timeoutMs };
  return askHttp(request, new RealClock(), new AbortController().signal);
}

it("cuts an endless body and closes the connection", async () => {
  let onClose: () => void = () => undefined;
  const closed = new Promise<void>((resolve) => (onClose = resolve));
  const endless: RequestListener = (_request, response) => {
    response.on("close", onClose);
    const more = (): void => {
      while (!response.destroyed && response.write("x".repeat(16_384)));
      if (!response.destroyed) response.once("drain", more);
    };
    more();
  };
  const answer = await requestFrom(createServer(endless));
  expect(answer).toMatchObject({ ok: true, status: 200 });
  expect(answer.ok && answer.body.length).toBe(MAX_BODY_BYTES);
  await closed;
});

it("fails for endless headers and for answers that are not HTTP", async () => {
  const headers = createTcpServer((socket) => {
    socket.on("error", () => undefined);
    socket.write(`HTTP/1.1 200 OK\r\n${"x: y\r\n".repeat(100_000)}`);
  });
  expect(await requestFrom(headers)).toMatchObject({ ok: false, aborted: false });
  const noise = createTcpServer((socket) => {
    socket.on("error", () => undefined);
    socket.end("\0\u0001\u0002 4294967295\r\n\r\n");
  });
  expect(await requestFrom(noise)).toMatchObject({ ok: false, aborted: false });
});

it("fails after the time limit if the server does not answer", async () => {
  const answer = await requestFrom(
    createTcpServer(() => undefined),
    200,
  );
  expect(answer).toEqual({ ok: false, aborted: false, problem: "did not answer within 200 ms" });
});

it("judges the status and the body of a page, and whether a port accepts connections", async () => {
  const server = createServer((_request, response) => response.writeHead(503).end("busy"));
  await requestFrom(server);
  const tcp = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const http = `http://${tcp}/`;
  const ask = (request: ServiceRequest) =>
    requestProblem(request, 5000, new RealClock(), new AbortController().signal);
  expect(await ask({ http })).toBe(`${http} answered 503`);
  expect(await ask({ http, expectStatus: "200,5xx", expectBody: "busy" })).toBeUndefined();
  expect(await ask({ http, expectStatus: "503", expectBody: "ok" })).toContain('without "ok"');
  expect(await ask({ tcp })).toBeUndefined();
  server.close();
  expect(await ask({ tcp })).toContain("ECONNREFUSED");
});
