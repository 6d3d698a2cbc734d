/** What the writer and the reader of a split text agree on. docs/formats/segments.md has the layout. */

export const columnsMax = 256;

/** A lower code is the length of a literal. With this one, the length precedes the literal. */
export const longLiteralCode = 127;
/** The codes from this one on stand for the first literals of the column. */
export const firstEntryCode = 128;
export const entriesMax = 256 - firstEntryCode;
