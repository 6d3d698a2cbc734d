/** Compares redaction rules, for code that distributes or runs central pipelines without parsing them fully. */

/**
 * Returns the `drop` and `mask` rules of a JSON definition as text that can be compared, or undefined if it has
 * neither.
 */
export function redactionOf(definition: string): string | undefined {
  try {
    const { drop, mask } = JSON.parse(definition) as Record<string, unknown>;
    return drop === undefined && mask === undefined ? undefined : JSON.stringify([drop, mask]);
  } catch {
    // No agent can run a malformed definition.
    return undefined;
  }
}
