// For types whose optional fields must be absent rather than undefined.

type DefinedFields<Fields> = {
  [Key in keyof Fields as undefined extends Fields[Key] ? never : Key]: Fields[Key];
} & { [Key in keyof Fields]?: Exclude<Fields[Key], undefined> };

/** The fields that are not undefined, in the same order. */
export function definedFields<const Fields extends object>(fields: Fields): DefinedFields<Fields> {
  const entries = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as DefinedFields<Fields>;
}
