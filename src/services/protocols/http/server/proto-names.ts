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
export function withProtoNames(value: unknown): unknown {
  if (value instanceof Verbatim) return value.value;
  if (Array.isArray(value)) return value.map(withProtoNames);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, inner]) => [
      key.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
      maps.has(key) && !Array.isArray(inner) && !(inner instanceof Verbatim) ? inner : withProtoNames(inner),
    ]),
  );
}
