// Tests the client with answers that only heartbeat's own daemon gives.
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { textField, textMessage } from "@systole/sdk";
import { expect, it } from "vitest";
import { ApiClient } from "./api-client.js";
import { frame, FrameReader } from "./socket-frames.js";
import { TEXT_CODEC } from "./testing/quiet-cluster.js";

it("accepts another node's answer, which heartbeat forwards unchanged", async () => {
  const directory = mkdtempSync(join(tmpdir(), "systole-api-"));
  const path = join(directory, "register");
  const server = createServer((socket) => {
    const reader = new FrameReader(65_536);
    const reply = (fields: Readonly<Record<string, string>>) =>
      socket.write(frame(TEXT_CODEC.encode(textMessage({ result: "OK", ...fields }))));
    socket.on("data", (bytes: Buffer) => {
      reader.push(bytes);
      for (let body = reader.next(); body instanceof Uint8Array; body = reader.next()) {
        const reqtype = textField(TEXT_CODEC.decode(body) ?? textMessage({}), "reqtype");
        if (reqtype === "signon") reply({ t: "hbapi-resp", reqtype });
        else reply({ t: "respond-cstatus", cn: "ipfail", cs: "online" });
      }
    });
  });
  await new Promise<void>((resolve) => server.listen(path, resolve));
  const client = await ApiClient.signOn(path, TEXT_CODEC, AbortSignal.timeout(5000));
  const [answer] = (await client?.ask("clientstatus", { node: "bravo", cn: "ipfail" })) ?? [];
  expect(answer === undefined ? undefined : textField(answer, "cs")).toBe("online");
  client?.close();
  await new Promise<void>((resolve) => server.close(() => resolve()));
  rmSync(directory, { recursive: true });
});
