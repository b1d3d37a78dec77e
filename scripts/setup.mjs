// Prepares a checkout: checks the version of Node.js, installs npm packages and builds. Uses only syntax that old versions of Node.js can parse, so
// that it can reject them with a message. Starts no service.
// Options:
//   --lab          also installs the programs that the labs need
//   --broker       as --lab, and an MQTT broker
//   --interop      as --broker, and heartbeat
//   --comparison   as --interop, and keepalived, Pacemaker, Prometheus, Alertmanager, Exim, Chromium and sos
//   --databases    as --interop, and Pacemaker, PAF, Patroni, PgBouncer, Redis, and MariaDB with Galera
//   --no-build     installs only these programs
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { prepareLab } from "./lab-programs.mjs";

const root = fileURLToPath(new URL("..", import.meta.url));
const stampFile = `${root}node_modules/.systole-setup.json`;
const USAGE =
  "Usage: npm run setup -- [--lab | --broker | --interop | --comparison | --databases] [--no-build] [--quiet]";
const given = process.argv.slice(2);
const unknown = given.find(
  (option) => !/^--(lab|broker|interop|comparison|databases|no-build|quiet)$/.test(option),
);
if (unknown !== undefined) {
  console.error(unknown === "--help" ? USAGE : `setup: there is no option ${unknown}\n${USAGE}`);
  process.exit(unknown === "--help" ? 0 : 64);
}
const comparison = given.includes("--comparison");
const databases = given.includes("--databases");
const interop = comparison || databases || given.includes("--interop");
const broker = interop || given.includes("--broker");
const options = {
  interop,
  broker,
  comparison,
  databases,
  lab: broker || given.includes("--lab"),
  quiet: given.includes("--quiet"),
};

/** Ends the script with its message, without a stack trace. */
class SetupFailure extends Error {}

function say(line) {
  if (!options.quiet) console.log(`setup: ${line}`);
}

/** Runs a program to its end. Returns its duration in seconds, or throws with its output. */
function run(what, command, args, env = {}) {
  const startedMs = Date.now();
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, {
      cwd: root,
      env: { ...process.env, ...env },
      stdio: ["ignore", "pipe", "pipe"],
    });
    let output = "";
    child.stdout.setEncoding("utf8").on("data", (text) => (output += text));
    child.stderr.setEncoding("utf8").on("data", (text) => (output += text));
    child.on("error", ({ message }) => reject(new SetupFailure(`${what} could not be started: ${message}`)));
    child.on("close", (status) => {
      if (status === 0) resolve(((Date.now() - startedMs) / 1000).toFixed(1));
      else reject(new SetupFailure(`${what} failed (${command} ${args.join(" ")}):\n${output}`));
    });
  });
}

function checkNode() {
  const required = JSON.parse(readFileSync(`${root}package.json`, "utf8")).engines.node;
  const major = Number(required.replace(">=", ""));
  if (Number.parseInt(process.versions.node) >= major) return;
  throw new SetupFailure(
    `Systole needs Node.js ${major} or later, and this is ${process.versions.node} (${process.execPath}). ` +
      "Install a newer one, for example from https://nodejs.org/.",
  );
}

async function installDependencies() {
  const lock = createHash("sha256")
    .update(readFileSync(`${root}package-lock.json`))
    .digest("hex");
  if (installedLock() === lock) return;
  say("installing npm dependencies …");
  const args = ["ci", "--no-audit", "--no-fund", "--loglevel=error"];
  const npm = process.env.npm_execpath;
  // Tells `prepare`, which npm runs at the end, that this script builds.
  const env = { SYSTOLE_SETUP: "1" };
  const seconds = await (npm !== undefined && npm.endsWith("npm-cli.js")
    ? run("npm", process.execPath, [npm, ...args], env)
    : run("npm", "npm", args, env));
  writeFileSync(stampFile, `${JSON.stringify({ lock })}\n`);
  say(`npm dependencies installed in ${seconds} s`);
}

/** Returns the digest of the package-lock.json from which node_modules was installed, if it is known. */
function installedLock() {
  if (!existsSync(stampFile)) return undefined;
  try {
    return JSON.parse(readFileSync(stampFile, "utf8")).lock;
  } catch (error) {
    say(`${stampFile} cannot be read (${error.message}); installing again`);
    return undefined;
  }
}

async function build() {
  const compiler = "node_modules/@typescript/native/bin/tsc";
  if (!existsSync(`${root}${compiler}`))
    throw new SetupFailure(`${compiler} is missing. Remove node_modules and run this again.`);
  const startedMs = Date.now();
  await run("The build", process.execPath, [compiler, "-b"]);
  await run("The bundle", process.execPath, ["daemon/bundle.mjs"]);
  say(`built in ${((Date.now() - startedMs) / 1000).toFixed(1)} s`);
}

async function main() {
  checkNode();
  const [project, programs] = await Promise.allSettled([
    given.includes("--no-build") ? undefined : installDependencies().then(build),
    options.lab ? prepareLab({ run, say, ...options }) : undefined,
  ]);
  for (const { reason } of [project, programs]) if (reason !== undefined) throw reason;
  if (programs.value === undefined) return 0;
  console.error(`setup: ${programs.value}`);
  // Tests that need missing programs are skipped. On a build server they must run.
  return process.env.CI === "true" ? 1 : 0;
}

// Old versions of Node.js cannot parse `await` outside a function.
main()
  .then((code) => (process.exitCode = code))
  .catch((error) => {
    if (!(error instanceof SetupFailure)) throw error;
    console.error(`setup: ${error.message}`);
    process.exitCode = 1;
  });
