/** Provides the authenticator `template-name`. @packageDocumentation */
import {
  Authenticator,
  Config,
  definePlugin,
  fields,
  inject,
  readSecret,
  schemaOf,
  type Startable,
  type Verdict,
} from "@systole/sdk";
import { LOCAL_SECRETS } from "@systole/sdk/node";
import { TemplateNameAuthenticator } from "./template-name.js";

/** Reads the key in `start`, because a constructor must not open files. */
class WithKeyFile implements Authenticator, Startable {
  readonly supports = { keyed: true };
  #started: Authenticator | undefined;

  constructor(@inject(Config) private readonly config: { readonly keyFile: string }) {}

  async start(): Promise<void> {
    const key = await readSecret({ file: this.config.keyFile }, LOCAL_SECRETS);
    this.#started = new TemplateNameAuthenticator(key);
  }

  async stop(): Promise<void> {}

  sign(bytes: Uint8Array): string {
    if (this.#started === undefined) throw new Error("the key has not been read yet");
    return this.#started.sign(bytes);
  }

  verify(bytes: Uint8Array, signature: string): Verdict {
    return this.#started?.verify(bytes, signature) ?? { ok: false, reason: "unknown-key" };
  }
}

export default definePlugin({
  name: "auth-template-name",
  version: "0.1.0",
  runtimes: ["node"],
  /** Any Standard Schema can replace this, such as one of zod or valibot. */
  config: fields({
    keyFile: schemaOf((written) => {
      if (typeof written === "string") return written;
      throw new Error("write the path of a file with the key, which only its owner can read");
    }),
  }),
  register(host) {
    host.provide(Authenticator, "template-name", { useClass: WithKeyFile });
  },
});
