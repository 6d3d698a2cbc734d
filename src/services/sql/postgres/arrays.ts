/** The text of an array, which literals and parameters share. */

/** Returns undefined unless the text is a one-dimensional array. */
export function arrayElementsOf(text: string): (string | null)[] | undefined {
  const inner = /^\{(.*)\}$/s.exec(text.trim())?.[1]?.trim();
  if (inner === undefined) return undefined;
  const element = /\s*(?:"((?:[^"\\]|\\.)*)"\s*|([^\s,"{}][^,"{}]*))(?:,(?!$)|$)/sy;
  const items = [];
  while (element.lastIndex < inner.length) {
    const [match, quoted, bare = ''] = element.exec(inner) ?? [];
    if (match === undefined) return undefined;
    items.push(/^null\s*$/i.test(bare) ? null : (quoted ?? bare.trim()).replace(/\\(.)/gs, '$1'));
  }
  return items;
}

/** Returns a text that DuckDB can cast to a list. */
export const duckdbListText = (items: readonly (string | null)[]): string =>
  `[${items.map((item) => (item === null ? 'NULL' : `"${item.replace(/["\\]/g, '\\$&')}"`)).join(',')}]`;
