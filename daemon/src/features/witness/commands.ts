// Declares `systole witness` and `systole witness key`.
import { Option, type Command } from "commander";
import type { Commands } from "../../kit/options.js";
import type { WitnessKeyOptions, WitnessOptions } from "./witness.js";

const WITNESS_HELP = `
The witness needs a secret, from which it derives the keys of all clusters. Make one with \`openssl rand -hex 32\`, and keep it in a
file that only its user can read, or in the variable SYSTOLE_WITNESS_SECRET. Do not copy it to the nodes.

Examples:
  systole witness key web --secret-file /etc/systole/witness.secret
      print the key of the cluster web; each of its nodes needs it in a file
  systole witness --listen 127.0.0.1:8470 --store /var/lib/systole-witness --secret-file /etc/systole/witness.secret
      run behind a proxy that terminates TLS
  systole witness --listen 0.0.0.0:8470 --store … --secret-file … --tls-cert cert.pem --tls-key key.pem
      run with TLS of its own

docs/witness.md is the guide. It also shows how to run the witness as a function in a cloud.
`;

const secretFile = () =>
  new Option("--secret-file <file>", "file with the secret, if it is not in SYSTOLE_WITNESS_SECRET");

export const commands: Commands = (program, terminal) => {
  const witness = program
    .command("witness")
    .description("run a witness: it decides which of two nodes may serve when they cannot hear each other")
    .helpCommand(false)
    .option("--listen <host:port>", "address and port to listen on; required")
    .option("--store <dir>", "directory that keeps leases across restarts; required")
    .addOption(secretFile())
    .option(
      "--longest-lease <seconds>",
      "longest lease to grant; also the wait after the store was lost",
      "60",
    )
    .option("--tls-cert <file>", "certificate with its chain, in PEM")
    .option("--tls-key <file>", "key of the certificate, in PEM")
    .addHelpText("after", WITNESS_HELP)
    .action(async (options: WitnessOptions) => (await import("./witness.js")).runWitness(options, terminal));
  witness
    .command("key")
    .description("print the key that the nodes of a cluster need")
    .argument("<cluster>", "the name that quorum-witness has on every node: letters, digits, _ . and -")
    .addOption(secretFile())
    .action(async (cluster: string, _options: WitnessKeyOptions, command: Command) =>
      (await import("./witness.js")).printKey(cluster, command.optsWithGlobals(), terminal),
    );
};
