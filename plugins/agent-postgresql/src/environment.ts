// The variables of the server, which its libraries and its archive command may need.
import { basename, join } from "node:path";
import { errorText } from "@systole/sdk";
import type { Installation, Paths } from "./installation.js";
import { configured } from "./settings.js";

/** Those of the shell, of the loader, of archiving tools, of foreign-data wrappers and of procedural languages. The others belong to whatever has started the server. */
const KEPT =
  /^(?:PATH=|HOME=|LD_|AWS_|AZURE_|GOOGLE_|GS_|WAL[EG]_|PGBACKREST_|BARMAN_|ORACLE_|TNS_|NLS_|ODBC|KRB5|PYTHON(?:HOME|PATH)=|PERL5|JAVA_|POSTGIS_|GDAL_|PROJ_)/;

/** Debian has such a file. Elsewhere it is among the data, so that each copy gets it. */
export function environmentFile({ cluster, config, data }: Paths): string {
  return cluster === undefined ? join(data, "systole.environment") : join(config, "environment");
}

/** Commands of the shell that set the variables. They may contain secrets, so they belong into the input of a script. */
export async function environmentOf({ account, paths }: Installation): Promise<string> {
  const lines = ((await account.read(environmentFile(paths))) ?? "").matchAll(
    /^[ \t]*([A-Za-z_]\w*)[ \t]*=[ \t]*(?:'(.*)'|([^\s#]*))/gm,
  );
  const exports = [...lines].map(
    ([, name, quoted, bare = ""]) => `export ${name}='${(quoted ?? bare).replaceAll("'", "'\\''")}'\n`,
  );
  return `${paths.cluster === undefined ? "" : "export HOME=/var/lib/postgresql\n"}${exports.join("")}`;
}

/** Runs a program with them. */
export async function runAsServer(
  here: Installation,
  command: readonly string[],
  signal: AbortSignal,
  { input = "", timeoutMs = 60_000 } = {},
): Promise<string> {
  const script = 'while read -r line && [ -n "$line" ]; do eval "$line"; done; exec "$@"';
  const options = { input: `${await environmentOf(here)}\n${input}`, timeoutMs };
  return here.account.run(["sh", "-c", script, "sh", ...command], signal, options).catch((error: unknown) => {
    throw new Error(errorText(error).replace(/^sh\b/, basename(command[0] ?? "")), { cause: error });
  });
}

/** Writes down those of a server that the agent has not started, unless there is a file already. */
export async function keepEnvironment(here: Installation, pid: number, signal: AbortSignal): Promise<void> {
  const { account, paths } = here;
  if (paths.cluster !== undefined || (await account.exists(environmentFile(paths)))) return;
  const command = await configured(here, "archive_command", signal);
  const named = [...command.matchAll(/\$\{?(\w+)/g)].map(([, name]) => `${name}=`);
  const kept = (await account.run(["cat", `/proc/${pid}/environ`], signal))
    .split("\0")
    .filter((one) => (KEPT.test(one) || named.some((name) => one.startsWith(name))) && !one.includes("\n"));
  await account.write(environmentFile(paths), kept.map((one) => `${one.replace("=", " = '")}'\n`).join(""));
}
