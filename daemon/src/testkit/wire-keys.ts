// The key with which simulated clusters sign their packets.
import { ClassicAuthenticator } from "@systole/auth-classic";

export const AUTHENTICATOR = new ClassicAuthenticator({
  sign: 1,
  keys: [{ index: 1, method: "sha1", key: "simulated" }],
});
