// Tests how a plugin is declared.
import { expect, it } from "vitest";
import {
  Clock,
  Config,
  definePlugin,
  inject,
  Logger,
  type PluginHost,
  schemaOf,
  SDK_VERSION,
  type StandardSchema,
  Store,
  token,
} from "./index.js";
import { TestHost } from "./testkit/index.js";

const schema: StandardSchema<{ readonly path: string }> = {
  "~standard": { version: 1, vendor: "test", validate: () => ({ value: { path: "/x" } }) },
};

it("adds the SDK version to a definition, freezes it, and gives injected services their types", () => {
  const plugin = definePlugin({
    name: "store-demo",
    runtimes: ["node"],
    config: schema,
    register(host, config) {
      host.provide(Store, config.path, {
        inject: [Clock, Logger],
        create: (clock, log) => {
          log.info("store.made", { atMs: clock.nowMs() });
          return { read: async () => undefined, write: async () => undefined, remove: async () => undefined };
        },
      });
    },
  });
  expect(plugin()).toMatchObject({ kind: "systole.plugin", sdk: SDK_VERSION, name: "store-demo" });
  expect(Object.isFrozen(plugin)).toBe(true);
});

type Options = { readonly port?: number; readonly peers?: readonly string[] };

class Lamp {
  constructor(
    @inject(Clock) readonly clock: Clock,
    @inject(Config) readonly config: Options,
  ) {}
}

const Lamps = token<Lamp>("lamp", 1);
const lampWith = (register: (host: PluginHost) => void) =>
  definePlugin({
    name: "lamp",
    runtimes: ["node"],
    config: schemaOf((written) => written as Options),
    register,
  });
const lamp = lampWith((host) => host.provide(Lamps, "lamp", { useClass: Lamp }));

it.each([
  ["with decorators", lamp],
  [
    "with a list",
    lampWith((host) => host.provide(Lamps, "lamp", { useClass: Lamp, inject: [Clock, Config] })),
  ],
])("injects services and the configuration into a class: %s", async (_, plugin) => {
  const host = await TestHost.boot(plugin, { config: { port: 1 } });
  expect(host.get(Lamps)).toEqual(new Lamp(host.clock, { port: 1 }));
  await host.close();
});

it("refuses a constructor whose parameter has no token", async () => {
  class Forgetful extends Lamp {
    constructor(@inject(Clock) clock: Clock, config: Options) {
      super(clock, config);
    }
  }
  await expect(
    TestHost.boot(lampWith((host) => host.provide(Lamps, "lamp", { useClass: Forgetful }))),
  ).rejects.toThrow("parameter 2 of the constructor of Forgetful has no token");
});

it("joins the options of a call with the configuration, and refuses two values for one key", async () => {
  const plugin = lamp({ port: 1, peers: ["b"] });
  const host = await TestHost.boot(plugin, { config: { peers: ["a"] } });
  expect(host.get(Lamps).config).toEqual({ port: 1, peers: ["a", "b"] });
  await host.close();
  await expect(TestHost.boot(plugin, { config: { port: 2 } })).rejects.toThrow(
    "port: the program and systole.yaml",
  );
  // @ts-expect-error -- the options are typed
  lamp({ port: "1" });
});
