// Small Standard Schemas for configurations and parameters, so that a plugin needs no library, and can mix those of several.
import {
  type ConfigOf,
  errorText,
  isRecord,
  type StandardIssue,
  type StandardSchema,
} from "@systole/core/ports";

/** What a schema accepts. One that does not say so is taken to accept its output. */
export type InputOf<Schema> =
  Schema extends StandardSchema<infer Output, infer Input> ? (unknown extends Input ? Output : Input) : never;

/** Makes a schema of a function that returns the parsed value. The message of its error says what to write instead. */
export function schemaOf<Output, Input = Output>(
  parse: (written: unknown) => Output,
): StandardSchema<Output, Input> {
  return standard((written) => {
    try {
      return { value: parse(written) };
    } catch (error) {
      return { issues: [{ message: errorText(error) }] };
    }
  });
}

/** The schema of a mapping with these keys and no others. The schema of an absent key gets undefined. */
export function fields<Shape extends Readonly<Record<string, StandardSchema>>>(
  shape: Shape,
): StandardSchema<
  { readonly [Key in keyof Shape]: ConfigOf<Shape[Key]> },
  { readonly [Key in keyof Shape]: InputOf<Shape[Key]> }
> {
  return standard(async (written = {}) => {
    const keys = Object.keys(shape).join(", ");
    if (!isRecord(written)) return { issues: [{ message: `write a mapping with the keys ${keys}` }] };
    const issues: StandardIssue[] = Object.keys(written)
      .filter((key) => !Object.hasOwn(shape, key))
      .map((key) => ({ path: [key], message: `there is no such key; use ${keys}` }));
    const value: Record<string, unknown> = {};
    for (const [key, schema] of Object.entries(shape)) {
      const result = await schema["~standard"].validate(written[key]);
      if (result.issues === undefined) value[key] = result.value;
      else issues.push(...result.issues.map(({ message, path = [] }) => ({ message, path: [key, ...path] })));
    }
    return issues.length > 0 ? { issues } : { value: value as never };
  });
}

function standard<Output, Input>(
  validate: StandardSchema<Output>["~standard"]["validate"],
): StandardSchema<Output, Input> {
  return { "~standard": { version: 1, vendor: "systole", validate } };
}

export function issueTexts(issues: readonly StandardIssue[]): readonly string[] {
  return issues.map(({ message, path = [] }) =>
    [...path.map((step) => String(typeof step === "object" ? step.key : step)), message].join(": "),
  );
}
