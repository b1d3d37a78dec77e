// The example in witness/README.md. A test checks that the text on that page is the same.
import { keysFrom, witness } from "../index.js";
import { EtcdLeases } from "../etcd.js";

export const handler = witness({
  store: new EtcdLeases({ endpoints: ["http://127.0.0.1:2379"] }),
  keyOf: keysFrom("openssl rand -hex 32, from where you keep secrets"),
});
