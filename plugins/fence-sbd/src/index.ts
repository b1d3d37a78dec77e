/** Provides the fence device `sbd`, which leaves messages on shared disks in the format of SBD. @packageDocumentation */
import { Clock, ClusterAccess, definePlugin, FenceDevice, Logger, NodeProblems } from "@systole/sdk";
import * as v from "valibot";
import { DirectIo } from "./direct-io.js";
import { SbdDevice } from "./sbd-device.js";
import { SbdDisk } from "./sbd-disk.js";

const COUNT = "name one to three disks";

const SbdConfig = v.strictObject({
  /** Disks that `sbd create` has formatted, by names that do not change. */
  disks: v.pipe(
    v.array(
      v.pipe(
        v.string(),
        v.regex(/^\/[^;]*$/, "must be the absolute path of one disk, such as /dev/disk/by-id/…"),
      ),
    ),
    v.minLength(1, COUNT),
    v.maxLength(3, COUNT),
    v.check((disks) => new Set(disks).size === disks.length, "names a disk twice"),
  ),
});

const plugin = definePlugin({
  name: "fence-sbd",
  version: "1.0.0",
  runtimes: ["node"],
  config: SbdConfig,
  register(host, config) {
    const io = new DirectIo();
    host.provide(FenceDevice, "sbd", {
      inject: [Clock, ClusterAccess, NodeProblems, Logger],
      create: (clock, cluster, problems, log) => {
        const disks = config.disks.map((path) => new SbdDisk(path, io));
        return new SbdDevice({ disks, clock, cluster, problems, log });
      },
    });
  },
});

export default plugin;
