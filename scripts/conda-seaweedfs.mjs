// Installs conda-forge's SeaweedFS, an S3 server for the tests, unless it is there, and prints the path of its program. Needs micromamba.
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const prefix = process.env.SYSTOLE_SEAWEEDFS || join(tmpdir(), "systole-seaweedfs");
const create = ["create", "-qy", "-p", prefix, "--override-channels", "-c", "conda-forge", "seaweedfs"];
const program = join(prefix, "bin/weed");

if (!existsSync(program)) execFileSync("micromamba", create, { stdio: ["ignore", 2, 2] });
console.log(program);
