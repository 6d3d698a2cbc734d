/** For those who hand out or run central pipelines without reading them. */

/** What a pipeline's definition drops and masks, as a text to compare; undefined if it does neither. @param definition JSON */
export function redactionOf(definition: string): string | undefined {
  try {
    const { drop, mask } = JSON.parse(definition) as Record<string, unknown>;
    return drop === undefined && mask === undefined ? undefined : JSON.stringify([drop, mask]);
  } catch {
    // No agent runs it.
    return undefined;
  }
}
