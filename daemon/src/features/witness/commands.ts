// Declares `systole witness` and its subcommands.
import { Argument, Option, type Command } from "commander";
import { addOperation, type Commands } from "../../kit/options.js";
import type { AddWitnessOptions } from "./add-witness.js";
import type { WitnessKeyOptions, WitnessOptions } from "./witness.js";

const WITNESS_HELP = `
Examples:
  systole witness init web
      on a third machine: start the witness, and print the command and the key for the cluster web
  systole witness add http://192.0.2.9:8470/ --cluster web --key-file web.key
      on any node: make all nodes use that witness, while the groups keep running
  systole witness add s3://my-bucket/systole --key-file credentials
      the same with a bucket, which needs no third machine
  systole witness function workers my-witness
      write a folder from which the witness is deployed on Cloudflare Workers
  systole witness --listen 0.0.0.0:8470 --store DIR --secret-file FILE --tls-cert cert.pem --tls-key key.pem
      run it in the foreground, here with TLS

The witness derives the keys of all clusters from its secret, which is in a file that only its user can read, or in the variable
SYSTOLE_WITNESS_SECRET. Do not copy the secret to the nodes.

docs/guides/two-nodes.md is the guide.
`;

const CLUSTER = "the name of the cluster at the witness: letters, digits, _ . and -";

const secretFile = () =>
  new Option("--secret-file <file>", "file with the secret, if it is not in SYSTOLE_WITNESS_SECRET");

const longestLease = (): Option =>
  new Option(
    "--longest-lease <seconds>",
    "longest lease to grant; also the wait after the store was lost",
  ).default("60");

export const commands: Commands = (program, terminal, machine) => {
  const witness = program
    .command("witness")
    .description("run a witness: it decides which of two nodes may serve when they cannot reach each other")
    .helpCommand(false)
    .option("--listen <host:port>", "address and port to listen on; required")
    .option("--store <dir>", "directory that keeps leases across restarts; required")
    .addOption(secretFile())
    .addOption(longestLease())
    .option("--tls-cert <file>", "certificate with its chain, in PEM")
    .option("--tls-key <file>", "key of the certificate, in PEM")
    .addHelpText("after", WITNESS_HELP)
    .action(async (options: WitnessOptions) =>
      (await import("./witness.js")).runWitness(machine, options, terminal),
    );
  witness
    .command("init")
    .description("start the witness on this machine with systemd, on 0.0.0.0:8470 or at --listen")
    .argument("<cluster>", CLUSTER)
    .option("--json", "print ok, changed, reason, url and key as JSON")
    .action(async (cluster: string, _options: unknown, command: Command) =>
      (await import("./init-witness.js")).initWitness(machine, cluster, command.optsWithGlobals(), terminal),
    );
  addOperation(witness, "add", "make all nodes of this cluster use a witness; the groups keep running")
    .argument(
      "<url>",
      "where the witness listens, e.g. http://192.0.2.9:8470/; or a bucket, s3://BUCKET/PATH",
    )
    .option("--cluster <name>", `${CLUSTER}; default: \`cluster\` of systole.yaml`)
    .option(
      "--key-file <file>",
      "file with the key of the cluster, or the key pair of a bucket; default: standard input, and for a bucket first the AWS_* variables",
    )
    .option("--endpoint <url>", "server of the bucket; default: AWS_ENDPOINT_URL, or Amazon S3")
    .option("--region <name>", "region of the bucket; default: AWS_REGION, or what the server says")
    .option("--ca <file>", "authority that has signed the certificate of the witness, in PEM")
    .option("--force", "restart the daemons even if deadtime is so short that groups may restart")
    .action(async (url: string, options: AddWitnessOptions) =>
      (await import("./add-witness.js")).addWitness(machine, url, options, terminal),
    );
  witness
    .command("function")
    .description("write a folder from which the witness is deployed as a function in a cloud")
    .addArgument(new Argument("<host>", "Cloudflare Workers or AWS Lambda").choices(["workers", "lambda"]))
    .argument("<dir>", "a new or empty directory")
    .action(async (host: "workers" | "lambda", directory: string) =>
      (await import("./witness-function.js")).writeWitnessFunction(machine, host, directory, terminal),
    );
  witness
    .command("key")
    .description("print the key that the nodes of a cluster need")
    .argument("<cluster>", CLUSTER)
    .addOption(secretFile())
    .action(async (cluster: string, _options: WitnessKeyOptions, command: Command) =>
      (await import("./witness.js")).printKey(machine, cluster, command.optsWithGlobals(), terminal),
    );
};
