/** Provides the cloud and the fence device `aws`, for nodes that are instances of EC2. They use the role of the instance. @packageDocumentation */
import {
  Attributes,
  Clock,
  Cloud,
  ClusterAccess,
  definePlugin,
  FenceDevice,
  timeLimit,
  token,
} from "@systole/sdk";
import { cloudOf, ClusterMachines, PowerDevice } from "@systole/sdk/cloud";
import * as v from "valibot";
import { Addresses } from "./addresses.js";
import { API_SETTINGS, Ec2Api } from "./api.js";
import { Metadata } from "./metadata.js";

const Config = v.strictObject({
  ...API_SETTINGS,
  /** Default: that of the instance. */
  region: v.optional(v.pipe(v.string(), v.nonEmpty())),
  metadata: v.optional(v.pipe(v.string(), v.url()), "http://169.254.169.254"),
});

const REGION_MS = 10_000;
const Api = token<Ec2Api>("aws-api", 1);
const Instances = token<ClusterMachines>("aws-instances", 1);

export default definePlugin({
  name: "cloud-aws",
  version: "1.0.0",
  runtimes: ["node"],
  config: v.optional(Config, {}),
  register(host, config) {
    // Its advice to change the version of Node.js is not for users of a package.
    process.env["AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED"] = "true";
    const metadata = new Metadata(config.metadata);
    let known = config.region;
    const region = async (): Promise<string> =>
      (known ??= await metadata.required("placement/region", timeLimit(REGION_MS)));
    host.provide(Api, "api", {
      inject: [],
      create: () => new Ec2Api({ endpoint: config.endpoint, region, credentials: metadata.credentials }),
    });
    host.provide(Instances, "instances", {
      inject: [ClusterAccess, Attributes, Clock],
      create: (...services) =>
        new ClusterMachines((signal) => metadata.required("instance-id", signal), ...services),
    });
    host.provide(Cloud, "aws", {
      inject: [Api, Instances, Clock],
      create(api, instances, clock) {
        const addresses = new Addresses(api, config.routeTables, (address, mac, signal) =>
          metadata.untilArrived(address, mac, clock, signal),
        );
        return {
          ...cloudOf(instances, addresses.find),
          propose: async (wanted, node, signal) => ({
            ...(await addresses.propose(wanted, await instances.idOf(node, signal), signal)),
            secrets: {},
          }),
        };
      },
    });
    host.provide(FenceDevice, "aws", {
      inject: [Api, Instances, Clock],
      create: (api, instances, clock) => new PowerDevice(instances, api, clock, config.lookEveryMs),
    });
  },
});
