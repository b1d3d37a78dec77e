// Installs conda-forge's newest PostgreSQL for the tests, unless it is there, and prints the directory of its programs. Needs micromamba.
// It is not in the checkout, because the account postgres must be able to run it.
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const prefix = process.env.SYSTOLE_POSTGRESQL || join(tmpdir(), "systole-postgresql");
const create = ["create", "-qy", "-p", prefix, "--override-channels", "-c", "conda-forge", "postgresql"];

if (!existsSync(join(prefix, "bin/postgres")))
  execFileSync("micromamba", create, { stdio: ["ignore", 2, 2] });
console.log(join(prefix, "bin"));
