/** A part of a message whose keys are data, such as a pipeline as its author wrote it. */
export class Verbatim {
  readonly value: unknown;

  constructor(value: unknown) {
    this.value = value;
  }
}

/** A message of the API with the field names of proto/. */
export function withProtoNames(value: unknown): unknown {
  if (value instanceof Verbatim) return value.value;
  if (Array.isArray(value)) return value.map(withProtoNames);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, inner]) => [
      key.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
      // The only maps of these messages; their keys are data.
      key === 'details' ? inner : withProtoNames(inner),
    ]),
  );
}
