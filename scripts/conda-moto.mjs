// Installs moto, a mock of AWS, from conda-forge for the tests, unless it is there, and prints the path of its server. Needs micromamba.
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const prefix = join(tmpdir(), "systole-moto");
const server = join(prefix, "bin/moto_server");
const create = [
  "create",
  "-qy",
  "-p",
  prefix,
  "--override-channels",
  "-c",
  "conda-forge",
  "moto",
  "flask",
  "flask-cors",
];

if (!existsSync(server)) execFileSync("micromamba", create, { stdio: ["ignore", 2, 2] });
console.log(server);
