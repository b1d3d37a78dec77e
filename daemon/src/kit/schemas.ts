// Additions to valibot for the schemas of systole.yaml and of the documents that `--json` prints.
import * as v from "valibot";

/** Any schema, with the fields by which valibot's schemas name their parts. */
export interface Schema extends v.GenericSchema {
  readonly wrapped?: Schema;
  readonly entries?: Readonly<Record<string, Schema>>;
  readonly item?: Schema;
  readonly value?: Schema;
  readonly options?: readonly unknown[];
  readonly literal?: unknown;
}

export type SchemaOf<Value> = v.GenericSchema<unknown, Value>;

export function described<Value>(schema: SchemaOf<Value>, description: string): SchemaOf<Value> {
  return v.pipe(schema, v.description(description));
}

/** A key that may be absent. */
export function optional<Value>(
  schema: SchemaOf<Value>,
  description: string,
): v.OptionalSchema<SchemaOf<Value>, undefined> {
  return v.pipe(v.optional(schema), v.description(description));
}

/** Checks each value with the schema that `choose` returns for it, as `v.lazy` does, but has the fields of `shown`, from which documentation is made. */
export function chosen<Shown extends v.GenericSchema>(
  shown: Shown,
  choose: (value: unknown) => v.GenericSchema,
): Shown {
  return { ...shown, "~run": (dataset, config) => choose(dataset.value)["~run"](dataset, config) };
}

/** Values by name. Unlike `v.record`, it refuses a list, and keeps the names `constructor` and `prototype`, which a group may have. */
export function byName<Value>(
  item: SchemaOf<Value>,
  name: v.GenericSchema<string> = v.string(),
  advice?: string,
): SchemaOf<Record<string, Value>> {
  const refused = v.never(advice);
  return chosen(v.record(name, item), (value) => {
    if (Object.prototype.toString.call(value) !== "[object Object]") return refused;
    const keys = Object.keys(value as object).filter((key) => key !== "__proto__");
    return v.object(Object.fromEntries(keys.map((key) => [key, v.is(name, key) ? item : refused])));
  });
}

export const Count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

type DeepReadonly<Value> = { readonly [Key in keyof Value]: DeepReadonly<Value[Key]> };

/** The fields of `View`, at any depth, that `Document` lacks. */
type Undeclared<View, Document> = View extends readonly (infer Item)[]
  ? Undeclared<Item, Extract<Document, readonly unknown[]>[number]>
  : View extends object
    ? {
        [Key in keyof View]-?: Key extends keyof Document
          ? Undeclared<View[Key], NonNullable<Document[Key]>>
          : Key;
      }[keyof View]
    : never;

/**
 * Copies the fields that a schema declares, and no others, so that nothing leaks. Values are not checked, because an odd one must not cost the
 * whole answer. The compiler checks them: it refuses a view that does not fit the schema, and names a field of the view that the schema lacks.
 */
export function declared<Document, const View extends DeepReadonly<Document>>(
  schema: SchemaOf<Document>,
  view: View &
    ([Undeclared<View, Document>] extends [never] ? unknown : { undeclared: Undeclared<View, Document> }),
): Document {
  return copy(schema, view) as Document;
}

/** Declares no fields. */
const ANYTHING = v.unknown();

function copy(schema: Schema, view: unknown): unknown {
  if (typeof view !== "object" || view === null) return view;
  const { wrapped, entries, item = ANYTHING, value: ofName } = schema;
  if (wrapped !== undefined) return copy(wrapped, view);
  if (Array.isArray(view)) return view.map((one: unknown) => copy(item, one));
  if (ofName !== undefined)
    return Object.fromEntries(Object.entries(view).map(([name, one]) => [name, copy(ofName, one)]));
  const fields: Record<string, unknown> = {};
  for (const key in entries) {
    const value = (view as typeof fields)[key];
    if (value !== undefined) fields[key] = copy(entries[key] ?? ANYTHING, value);
  }
  return fields;
}
