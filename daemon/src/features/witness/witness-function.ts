// `systole witness function`: writes the witness as a folder for the tool of a cloud, and prints the commands that follow.
import { randomBytes } from "node:crypto";
import { commandLine } from "@systole/core/command-lines";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import { writeFunctionFolder } from "../../kit/function-folder.js";
import type { Machine } from "../../kit/machine.js";
import { sanitize, type Terminal } from "../../kit/terminal.js";

const SECRET_FILE = "witness.secret";

const DEPLOY = {
  workers: `npx wrangler deploy && npx wrangler secret put SYSTOLE_WITNESS_SECRET < ${SECRET_FILE}`,
  lambda: `sam deploy --stack-name systole-witness --resolve-s3 --capabilities CAPABILITY_IAM --parameter-overrides Secret=$(cat ${SECRET_FILE})`,
} as const;

export async function writeWitnessFunction(
  machine: Machine,
  host: keyof typeof DEPLOY,
  directory: string,
  terminal: Terminal,
): Promise<number> {
  const secrets = { [SECRET_FILE]: randomBytes(32).toString("hex") };
  await writeFunctionFolder(machine, `witness-${host}`, directory, { secrets });
  terminal.out
    .write(`The witness and its new secret are in ${sanitize(directory)}. There, deploy it, which prints its URL, and make the key of your cluster:
  ${DEPLOY[host]}
  ${commandLine`systole witness key CLUSTER --secret-file ${SECRET_FILE}`}
Then run this on one node, and enter the key:
  systole witness add URL --cluster CLUSTER
`);
  return EXIT_CODES.ok;
}
