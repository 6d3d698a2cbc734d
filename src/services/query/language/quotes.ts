/** Finds the phrases that have quotes of their own, as a pasted line of an access log or of JSON does. */

/** The quotes in `"status":502` are a part of the text. */
export const startsWithJsonKey = (text: string): boolean => /^"[^"\s]+":/.test(text);

/**
 * Returns a function that takes the offset of an opening quote, and returns the end of its phrase. The phrase ends with the first
 * word after which its own quotes are paired, or else with the last word that ends in a quote.
 */
export function phraseEndsIn(text: string): (start: number) => number | undefined {
  const quotes = Array.from(text.matchAll(/(?<!\\)"|"(?=\s*$)/g), ({ index }) => ({
    end: index + 1,
    endsWord: /^\){0,16}(?:\s|$)/.test(text.slice(index + 1, index + 19)),
  }));
  const numbers = new Map(quotes.map(({ end }, number) => [end - 1, number]));
  const last = quotes.findLastIndex(({ endsWord }) => endsWord);
  return (start) => {
    const first = numbers.get(start) ?? last;
    if (first >= last || startsWithJsonKey(text.slice(start, start + 256))) return undefined;
    let closing = first + 1;
    while (closing < last && quotes[closing]?.endsWord !== true) closing += 2;
    const end = quotes[Math.min(closing, last)]?.end ?? start;
    return end > start + 2 ? end : undefined;
  };
}

/** Writes a search for exactly this text. */
export const phraseOf = (text: string): string => `"${text.replaceAll('"', '\\"')}"`;
