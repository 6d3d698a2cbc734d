/** A part of a message whose keys are data, such as a pipeline as its author wrote it. */
export class Verbatim {
  readonly value: unknown;

  constructor(value: unknown) {
    this.value = value;
  }
}

/** The names of the map fields in the API's messages. Their keys are data, and are not converted. */
const maps: ReadonlySet<string> = new Set(['details', 'labels', 'annotations']);

/** Converts the field names of an API message to their spelling in proto/. */
export const withProtoNames = (value: unknown): unknown =>
  renamed(value, (name) => name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`));

type ApiName<Name> = Name extends `${infer First}_${infer Rest}`
  ? `${First}${Capitalize<ApiName<Rest> & string>}`
  : Name;

export type WithApiNames<Value> = Value extends readonly (infer Item)[]
  ? WithApiNames<Item>[]
  : { [Name in keyof Value as ApiName<Name>]: WithApiNames<Value[Name]> };

/** Converts field names from their spelling in proto/ to that of the API's messages. */
export const withApiNames = <Value extends object>(value: Value): WithApiNames<Value> =>
  renamed(value, (name) =>
    name.replaceAll(/_([a-z])/g, (_, letter: string) => letter.toUpperCase()),
  ) as WithApiNames<Value>;

function renamed(value: unknown, rename: (name: string) => string): unknown {
  if (value instanceof Verbatim) return value.value;
  if (Array.isArray(value)) return value.map((item) => renamed(item, rename));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, inner]) => [
      rename(key),
      maps.has(key) && !Array.isArray(inner) && !(inner instanceof Verbatim) ? inner : renamed(inner, rename),
    ]),
  );
}
