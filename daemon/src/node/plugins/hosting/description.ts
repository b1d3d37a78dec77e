// What a packed plugin provides with a given configuration. Only its code can tell, so a short-lived process asks it. The answer is kept beside the
// package, and a new daemon therefore starts without running any of that code: as fast as without the plugin, and also if the plugin hangs.
import { createHash } from "node:crypto";
import { join } from "node:path";
import { isPlugin } from "@systole/core";
import { errorText } from "@systole/core/errors";
import {
  parsedJson,
  type Plugin,
  type StandardIssue,
  type StandardResult,
  type Token,
} from "@systole/core/ports";
import type { Machine } from "../../../kit/machine.js";
import { runSystole } from "../../../kit/run-systole.js";
import type { Sections } from "../../config/feature-settings.js";
import { importPlugin, IMPORT_TIMEOUT_MS } from "../import-plugin.js";
import { standaloneServices } from "../standalone-services.js";
import { borrowedBy, create, isHosted, isOfSystole, injectionProblems } from "./providers.js";
import { type Provided, register } from "../../../kit/plugins.js";
import { methodsOf } from "./remote-calls.js";

const KEPT = ".description.json";
/** Each configuration that was checked has one or two. */
const MAX_KEPT = 16;
/** The fields that the ports have besides their methods. */
const FIELDS = ["supports", "endsOwnNode", "leavesRunning", "forReaders"];

/** `entry`: the plugin's module in `directory`. */
export interface HostedCode {
  readonly directory: string;
  readonly entry: string;
  readonly config?: unknown;
  /** Keys of systole.yaml that it is to check. */
  readonly sections?: Readonly<Record<string, unknown>>;
}

export type PortName = Pick<Token<unknown>, "port" | "contract" | "provider">;

export interface HostedProvider {
  /** Its position among the providers of the plugin. */
  readonly index: number;
  readonly token: PortName;
  readonly name: string;
  readonly borrows: readonly PortName[];
  readonly methods: readonly string[];
  readonly fields: Readonly<Record<string, unknown>>;
}

export interface Description extends Pick<Plugin, "sdk" | "name" | "version" | "runtimes"> {
  /** What is wrong with the configuration. Then there are no providers. */
  readonly issues?: readonly StandardIssue[];
  readonly hosted: readonly HostedProvider[];
  /** It also has providers that run in the daemon. */
  readonly hasOthers: boolean;
  readonly sections?: Sections;
}

/** Throws if the plugin fails, hangs or ends its process. */
export async function descriptionOf(machine: Machine, code: HostedCode): Promise<Description> {
  const path = join(code.directory, KEPT);
  const key = createHash("sha256")
    .update(JSON.stringify([machine.installation.version(), code.config, code.sections]))
    .digest("hex");
  const kept = parsedJson(await machine.files.text(path).catch(() => "")) as
    | Record<string, Description>
    | undefined;
  if (kept?.[key] !== undefined) return kept[key];
  const ran = await runSystole(machine, ["describe-plugin"], { input: code, timeoutMs: IMPORT_TIMEOUT_MS });
  const answer = ran.document as Description | { readonly failure: string } | undefined;
  if (answer === undefined && ran.timedOut) throw new Error(`it took longer than ${IMPORT_TIMEOUT_MS} ms`);
  if (answer === undefined)
    throw new Error(
      `its process ended with ${ran.signal ?? `code ${ran.exitCode}`}: ${ran.stderr.trim().slice(-500)}`,
    );
  if ("failure" in answer) throw new Error(answer.failure);
  // Other users than root cannot keep it.
  if (answer.issues === undefined)
    await machine.files
      .replace(
        path,
        JSON.stringify({
          ...Object.fromEntries(Object.entries(kept ?? {}).slice(1 - MAX_KEPT)),
          [key]: answer,
        }),
        { mode: 0o600 },
      )
      .catch(() => undefined);
  return answer;
}

/** The plugin, and its configuration as its schema returns it. */
export async function configured(
  machine: Machine,
  code: HostedCode,
): Promise<{ plugin: Plugin; result: StandardResult<unknown> }> {
  const plugin = await importPlugin(machine, code);
  if (!isPlugin(plugin)) throw new Error("its default export was not made by definePlugin");
  const none =
    code.config === undefined
      ? { value: undefined }
      : { issues: [{ message: "the plugin takes none; remove it." }] };
  return { plugin, result: (await plugin.config?.["~standard"].validate(code.config)) ?? none };
}

/** Runs in the process that `descriptionOf` starts. */
export async function describe(
  machine: Machine,
  code: HostedCode,
): Promise<Description | { readonly failure: string }> {
  try {
    const { plugin, result } = await configured(machine, code);
    const { sdk, name, version, runtimes } = plugin;
    const identity = { sdk, name, runtimes, ...(version !== undefined && { version }) };
    if (result.issues !== undefined) {
      const issues = result.issues.map(({ message, path }) => ({
        message,
        path: path?.map((step) => (typeof step === "object" ? step.key : step)),
      }));
      return { ...identity, issues, hosted: [], hasOthers: false };
    }
    const all = register(plugin, result.value).all;
    const [failure] = injectionProblems(all);
    if (failure !== undefined) return { failure };
    const hosted = hostedAmong(machine, all);
    const isOther = ({ token }: Provided, at: number): boolean =>
      isOfSystole(token) && !hosted.some(({ index }) => index === at);
    const sections = code.sections && {
      sections: (await import("./sections.js")).sectionsAmong(all, code.sections),
    };
    return { ...identity, ...sections, hosted, hasOthers: hosted.length === 0 || all.some(isOther) };
  } catch (error) {
    return { failure: errorText(error) };
  }
}

function hostedAmong(machine: Machine, all: readonly Provided[]): readonly HostedProvider[] {
  const [standalone, made] = [standaloneServices(machine), new Map<Provided, object>()];
  const standIn = ({ id }: Token<unknown>): unknown =>
    standalone.flatMap((one) => (one.token.id === id && "value" in one ? [one.value] : []))[0] ?? {};
  return all.flatMap((provided, index) => {
    const { token, name } = provided;
    if (!isHosted(token)) return [];
    const borrows = borrowedBy(provided, all);
    const instance = create(provided, all, borrows.map(standIn), made);
    // The daemon reads the mailbox of a fence device to feed its watchdog.
    if (Reflect.get(instance, "mailbox") !== undefined) return [];
    const fields = Object.fromEntries(
      FIELDS.map((field) => [field, Reflect.get(instance, field) as unknown]),
    );
    return { index, token, name, borrows, methods: methodsOf(instance), fields };
  });
}
