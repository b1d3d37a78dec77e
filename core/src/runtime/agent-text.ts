// The one place where the words of a resource agent enter the node. From here they reach the status, the log, peers, the page and mail.
import { isSecretName, type ResourceSpec, withoutSecrets } from "../ports/index.js";

/** A shorter value, such as that of `use_key: 1`, would mask half of each sentence. */
const SHORTEST_SECRET = 4;
// oxlint-disable-next-line no-control-regex -- they are what it finds
const TERMINAL_ESCAPE = /\x1b\[[\d;?]*[ -/]*[@-~]|[^\P{Cc}\n\t]/gu;
const URL_PASSWORD = /(?<=:\/\/[^\s/:@]*:)[^\s/]+(?=@)/g;

/** Removes terminal escapes, and masks passwords in URLs and the resource's secrets: parameters, and arguments such as `passwd=…`. */
export function agentText(text: string, { parameters, args }: ResourceSpec): string {
  const named = [...Object.entries(parameters), ...args.map((arg) => arg.split(/=(.*)/s))];
  const secrets = named.flatMap(([name = "", value = ""]) =>
    isSecretName(name) && value.length >= SHORTEST_SECRET && !value.startsWith("/") ? value : [],
  );
  return withoutSecrets(text.replace(TERMINAL_ESCAPE, ""), secrets).replace(URL_PASSWORD, "***");
}
