/** What a block may have, as bits of its `traits`. */
export const blockTraits = {
  /** U+212A and U+017F match `k` and `s` when case is ignored, and have other grams. */
  foldingLetters: 1,
  /** A line has fields that are not in the filter of values. */
  unkeyedValues: 2,
  /** With a terminal's control sequence or `\x`, a stage may make text that no form in the index has. */
  oddEscapes: 4,
  /** `| json` fails on a line. */
  invalidJson: 8,
  /** A line has a byte from 0x80 on, so its size is not its number of characters. */
  beyondAscii: 16,
  /** Parsers of JSON differ on a line: it repeats a key, or has a byte order mark or half of a surrogate pair. */
  ambiguousJson: 32,
  /** A field of JSON is an empty string, which its column does not tell from no field. */
  emptyJsonString: 64,
  /** A record has an array, or several fields with one LogQL name. The filter of values has a key for each such name. */
  oddNames: 128,
};
