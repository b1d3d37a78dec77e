// Assertions for contract cases, which do not depend on a test runner.

/** An implementation does not keep its contract. The message says what was expected and what happened. */
export class ContractBroken extends Error {
  override readonly name = "ContractBroken";
}

/** Throws `ContractBroken` with `sentence` as the message if the condition is false. */
export function expectThat(condition: boolean, sentence: string): asserts condition {
  if (!condition) throw new ContractBroken(sentence);
}

/** Compares JSON-like values and bytes by content. */
export function expectEqual(actual: unknown, expected: unknown, what: string): void {
  const [got, wanted] = [textOf(actual), textOf(expected)];
  expectThat(got === wanted, `${what}: expected ${wanted}, got ${got}`);
}

/** Expects that the call rejects with an error that has this code. */
export async function expectCode(attempt: Promise<unknown>, code: string, when: string): Promise<void> {
  const outcome = await attempt.then(
    () => "it resolved",
    (thrown: unknown) => codeOf(thrown) ?? `it rejected with ${String(thrown)}`,
  );
  expectThat(outcome === code, `${when}: expected ${code}, ${outcome}`);
}

/** Long enough for a busy machine, on which a call of milliseconds may take seconds. */
const LONGEST_MS = 6000;

/** Expects that the call ends within `withinMs`, which may be `Infinity`. Returns its result, or rejects with its error. */
export async function expectSettled<Result>(
  call: Promise<Result>,
  what: string,
  withinMs = LONGEST_MS,
): Promise<Result> {
  if (withinMs === Infinity) return call;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(
      () => reject(new ContractBroken(`${what} did not settle within ${withinMs} ms`)),
      withinMs,
    );
  });
  try {
    return await Promise.race([call, late]);
  } finally {
    clearTimeout(timer);
  }
}

/** Expects that the call returns a result and throws nothing. For ports that report failures as results. */
export function expectAnswer<Result>(
  call: () => Promise<Result>,
  what: string,
  withinMs = LONGEST_MS,
): Promise<Result> {
  const answer = async (): Promise<Result> => {
    try {
      return await call();
    } catch (thrown) {
      throw new ContractBroken(`${what} must answer; it threw ${String(thrown)}`);
    }
  };
  return expectSettled(answer(), what, withinMs);
}

function codeOf(thrown: unknown): string | undefined {
  const code = (thrown as { readonly code?: unknown } | null | undefined)?.code;
  return typeof code === "string" ? code : undefined;
}

function textOf(value: unknown): string {
  if (value === undefined) return "undefined";
  return JSON.stringify(value, (_, inner: unknown) =>
    inner instanceof Uint8Array ? `bytes ${[...inner].map(hex).join("")}` : inner,
  );
}

function hex(byte: number): string {
  return byte.toString(16).padStart(2, "0");
}
