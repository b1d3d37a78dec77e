// The warning of `init` on a machine in a cloud, when --cloud is missing. It only reads the firmware's data (DMI).
import { join } from "node:path";
import type { Files } from "@systole/core/files";
import { orUndefined } from "../../kit/or-undefined.js";

const DMI = "/sys/class/dmi/id";
const FIELDS = ["sys_vendor", "product_name", "bios_version", "chassis_asset_tag"];
const BALANCER = "put its load balancer in front of the nodes";

/** A pattern for one of the fields, the name of the cloud, and what it needs. */
const CLOUDS: readonly (readonly [RegExp, string, string])[] = [
  [/^Amazon EC2$|\.amazon$/m, "AWS", "make the cluster with `systole init --cloud aws`"],
  [/^Hetzner$[^]*^vServer$/m, "Hetzner Cloud", "make the cluster with `systole init --cloud hetzner`"],
  [/^7783-7084-3265-9085-8269-3286-77$/m, "Azure", BALANCER],
  [/^Google Compute Engine$/m, "Google Cloud", BALANCER],
  [
    /^OpenStack (?:Nova|Compute)$/m,
    "OpenStack",
    "add the virtual IP to `allowed_address_pairs` of the port of each node",
  ],
  [/^DigitalOcean$/m, "DigitalOcean", BALANCER],
];

/** Undefined: it is in none that is known. */
export function cloudHint(files: Files, directory: string = DMI): string | undefined {
  const said = FIELDS.map((field) =>
    orUndefined(() => files.blocking.text(join(directory, field)).trim()),
  ).join("\n");
  const [, name, remedy] = CLOUDS.find(([pattern]) => pattern.test(said)) ?? [];
  return (
    name &&
    `This machine is in ${name}, whose network does not let a virtual IP move by itself. So that clients reach it, ${remedy} (docs/recipes/clouds.md).`
  );
}
