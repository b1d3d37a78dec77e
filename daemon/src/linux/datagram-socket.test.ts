// Tests the socket over which the daemon notifies systemd.
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { NotifyReceiver } from "../testkit/notify-receiver.js";
import { temporaryDirectory } from "../testkit/temporary-directory.js";
import { openDatagramSocket } from "./datagram-socket.js";

it("reports a missing receiver, and delivers each message once there is one", () => {
  const path = join(temporaryDirectory(), "notify");
  const socket = openDatagramSocket(path);
  onTestFinished(() => socket.close());
  expect(socket.send("READY=1")).toMatch(/notify does not accept the message/u);

  const receiver = new NotifyReceiver(path);
  onTestFinished(() => receiver.close());
  const messages = ["RELOADING=1\nMONOTONIC_USEC=12", "STATUS=serves 10.0.0.1, and more"];
  for (const message of messages) expect(socket.send(message)).toBeUndefined();
  expect(receiver.heard()).toEqual(messages);
});
