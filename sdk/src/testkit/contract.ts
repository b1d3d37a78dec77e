// Runs the contract of a port on an implementation. A contract is a list of cases, so that any test runner can run them.
import { errorText, faultText, type Token } from "@systole/core/ports";
import { CASE_TIMEOUT_MS } from "./case-limit.js";
import { isStartable } from "@systole/core/plugin-alone";
import type { TestHostOptions } from "./test-host.js";

/** `Subject` is what the case tests: an implementation of the port with the means to observe and disturb it. */
export interface ContractCase<Subject> {
  /** Does not change between versions, so that lists of known failures stay valid. */
  readonly id: string;
  /** The tested behaviour, as a sentence without its subject, for example `carries a frame of one byte`. */
  readonly name: string;
  /** Names of what the subject must offer. Otherwise the case does not apply to it. */
  readonly needs?: string | readonly string[];
  /** Rejects when the implementation breaks the contract. `timeoutMs`: the time that the case may take. Default 60000. */
  run(subject: Subject, timeoutMs?: number): Promise<void>;
}

/** Everything that a port promises. `contractFor` returns the contract of a port that plugins implement. */
export interface Contract<Subject> {
  /** Name of the port, such as `transport`. */
  readonly port: string;
  /** Number of the contract, such as 1 in `transport@1`. */
  readonly version: number;
  readonly cases: readonly ContractCase<Subject>[];
  /** Returns what a subject offers, by the names in `needs` of the cases. Derived from `supports` and the optional fields of the subject. */
  offers(subject: Subject): readonly string[];
  /** The providers in a subject that its cases do not start themselves. Those with `start` and `stop` are started before each case. */
  parts?(subject: Subject): readonly unknown[];
}

/**
 * Returns a new provider of the plugin under test, which is registered and composed as in the daemon. What the provider needs is started. `options` replace
 * those of the test.
 */
export type Provide = <Port>(
  port: Token<Port>,
  options?: TestHostOptions & { readonly name?: string },
) => Promise<Port>;

/** Creates a new subject for each case of a contract. */
export interface SubjectSource<Subject> {
  /** Returns a new implementation in a new environment. `provide` needs `testContract` or `systole plugin test`. */
  open(provide: Provide): Promise<Subject> | Subject;
  /** Releases everything that `open` has opened. Called after each case, even if the case has failed. */
  close?(subject: Subject): Promise<void> | void;
  /** A case that takes longer has failed. Only calls that must end soon, such as aborted ones, have a shorter limit. Default 60000. */
  readonly timeoutMs?: number;
  /** Returns why this machine cannot run the contract, for example `needs root`, or undefined if it can. */
  unavailable?(): string | undefined;
}

export type CaseOutcome = "passed" | "failed" | "not-applicable";

export interface CaseResult {
  readonly id: string;
  readonly name: string;
  readonly outcome: CaseOutcome;
  /** Why the case has failed, or why it does not apply. */
  readonly reason?: string;
  readonly elapsedMs: number;
}

/** The least time limit for `close` after a case. */
const CLOSE_TIMEOUT_MS = 10_000;

/** Whether the subject offers everything that the case needs. */
export function caseApplies(
  contractCase: Pick<ContractCase<never>, "needs">,
  offers: readonly string[],
): boolean {
  return missing(contractCase, offers).length === 0;
}

/** Runs all cases one after the other, each on a new subject. Never rejects: failures are results. */
export async function runContract<Subject>(
  contract: Contract<Subject>,
  source: SubjectSource<Subject>,
): Promise<readonly CaseResult[]> {
  const results: CaseResult[] = [];
  for (const contractCase of contract.cases) results.push(await runCase(contract, contractCase, source));
  return results;
}

/** Runs one case on a new subject, for test runners that show each case as a test. Never rejects. */
export async function runCase<Subject>(
  contract: Contract<Subject>,
  contractCase: ContractCase<Subject>,
  source: SubjectSource<Subject>,
): Promise<CaseResult> {
  const { id, name } = contractCase;
  const startedMs = performance.now();
  const unavailable = source.unavailable?.();
  const outcome: Pick<CaseResult, "outcome" | "reason"> =
    unavailable === undefined
      ? await runOnSubject(contract, contractCase, source)
      : { outcome: "not-applicable", reason: unavailable };
  return { id, name, ...outcome, elapsedMs: performance.now() - startedMs };
}

async function runOnSubject<Subject>(
  contract: Contract<Subject>,
  contractCase: ContractCase<Subject>,
  source: SubjectSource<Subject>,
): Promise<Pick<CaseResult, "outcome" | "reason">> {
  const timeoutMs = source.timeoutMs ?? CASE_TIMEOUT_MS;
  try {
    const subject = await within(timeoutMs, "opening a subject", async () => source.open(withoutPlugin));
    const parts = (contract.parts?.(subject) ?? []).filter(isStartable);
    try {
      const needs = missing(contractCase, contract.offers(subject));
      if (needs.length > 0) return { outcome: "not-applicable", reason: `needs ${needs.join(", ")}` };
      for (const part of parts)
        await within(timeoutMs, "the start", () => part.start(new AbortController().signal));
      await within(timeoutMs, "the case", () => contractCase.run(subject, timeoutMs));
    } finally {
      const closeMs = Math.max(timeoutMs, CLOSE_TIMEOUT_MS);
      await within(closeMs, "closing the subject", async () => {
        try {
          for (const part of parts) await part.stop(new AbortController().signal);
        } finally {
          await source.close?.(subject);
        }
      });
    }
    return { outcome: "passed" };
  } catch (thrown) {
    return { outcome: "failed", reason: reasonOf(thrown) };
  }
}

const withoutPlugin: Provide = () =>
  Promise.reject(new Error("`provide` needs the plugin; run the contract with testContract"));

/** A failed expectation has no line of the plugin, but its cause may. */
function reasonOf(thrown: unknown): string {
  const cause = thrown instanceof Error && thrown.cause instanceof Error ? thrown.cause : thrown;
  const isOfContract =
    cause instanceof Error && /^\s+at .*/m.exec(cause.stack ?? "")?.[0].includes("/testkit/");
  return errorText(thrown) + (isOfContract ? "" : faultText(cause).slice(errorText(cause).length));
}

function missing(
  { needs = [] }: Pick<ContractCase<never>, "needs">,
  offers: readonly string[],
): readonly string[] {
  const needed = typeof needs === "string" ? [needs] : needs;
  return needed.filter((need) => !offers.includes(need));
}

async function within<Result>(timeoutMs: number, what: string, work: () => Promise<Result>): Promise<Result> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`${what} did not end within ${timeoutMs} ms`)), timeoutMs);
  });
  try {
    return await Promise.race([work(), late]);
  } finally {
    clearTimeout(timer);
  }
}
