/** Provides the cloud and the fence device `hetzner`, for nodes that are servers of Hetzner Cloud. @packageDocumentation */
import {
  Attributes,
  Clock,
  Cloud,
  CloudError,
  ClusterAccess,
  definePlugin,
  errorText,
  FenceDevice,
  readSecret,
  token as newToken,
} from "@systole/sdk";
import { ClusterMachines, metadataAt, PowerDevice } from "@systole/sdk/cloud";
import { LOCAL_SECRETS } from "@systole/sdk/node";
import * as v from "valibot";
import { hetznerCloud } from "./addresses.js";
import { API_SETTINGS, HetznerApi } from "./api.js";

const Config = v.strictObject({
  ...API_SETTINGS,
  /** An API token of the project, with the permission Read & Write. */
  token: v.optional(
    v.union(
      [v.string(), v.strictObject({ file: v.string() }), v.strictObject({ env: v.string() })],
      "must say where the token is: { file: PATH } or { env: NAME }",
    ),
    { env: "HCLOUD_TOKEN" },
  ),
  metadata: v.optional(v.pipe(v.string(), v.url()), "http://169.254.169.254"),
});

/** A project may make 3600 calls in an hour. */
const REMEMBER_MS = 600_000;

const Servers = newToken<ClusterMachines>("hetzner-servers", 1);

export default definePlugin({
  name: "cloud-hetzner",
  version: "1.0.0",
  runtimes: ["node"],
  config: v.optional(Config, {}),
  register(host, config) {
    // Read for each call, so that a new token needs no restart.
    const token = (): Promise<string> =>
      readSecret(config.token, LOCAL_SECRETS).then(
        (text) => text.trim(),
        (error: unknown) => {
          const advice = "`systole init` takes it from --cloud-token-file or from HCLOUD_TOKEN";
          throw new CloudError("refused", `there is no API token (${errorText(error)}); ${advice}`);
        },
      );
    const ownId = async (signal: AbortSignal): Promise<string> => {
      const id = await metadataAt(new URL("/hetzner/v1/metadata/instance-id", config.metadata).href, signal);
      if (id !== undefined && /^\d+$/.test(id)) return id;
      throw new CloudError(
        "refused",
        "the metadata service names no server; is this a machine of Hetzner Cloud?",
      );
    };
    host.provide(Servers, "servers", {
      inject: [ClusterAccess, Attributes, Clock],
      create: (cluster, attributes, clock) =>
        new ClusterMachines(ownId, cluster, attributes, clock, new HetznerApi({ ...config, token, clock })),
    });
    host.provide(Cloud, "hetzner", {
      inject: [Servers, Clock],
      create: (servers, clock) => ({
        ...hetznerCloud(new HetznerApi({ ...config, token, clock }), servers),
        propose: async () => ({ settings: {}, secrets: { token: await token() }, notes: [] }),
      }),
    });
    host.provide(FenceDevice, "hetzner", {
      inject: [Servers, Clock],
      create: (servers, clock) =>
        new PowerDevice(
          servers,
          new HetznerApi({ ...config, token, clock }),
          clock,
          config.lookEveryMs,
          REMEMBER_MS,
        ),
    });
  },
});
