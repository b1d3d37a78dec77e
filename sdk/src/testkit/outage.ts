// Takes the backend of a subject away for a part of a case.

/** Runs `body` between `begin` and `mend`. The backend is mended also if the case fails, so that the subject can be closed. */
export async function during<Result>(
  subject: { readonly mend?: () => Promise<void> },
  begin: (() => Promise<void>) | undefined,
  body: () => Promise<Result>,
): Promise<Result> {
  await begin?.();
  try {
    return await body();
  } finally {
    await subject.mend?.();
  }
}
