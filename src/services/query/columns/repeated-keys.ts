/** Finds the lines that may repeat a key, of which a segment before derived version 3 does not tell. */
import { unsure } from './block-rows.js';
import type { ColumnStep } from './comparison.js';
import { perBlock } from './derived.js';

const unicodeEscape = Buffer.from('\\u');

/**
 * The step reads the block's text, and leaves each row in the state `open` to its record if the line may have two fields
 * of this LogQL name. Every such key has the name's last word, unless it spells that with an escape.
 */
export function leaveRepeats(name: string, open: number): ColumnStep {
  const word = Buffer.from(name.slice(name.lastIndexOf('_') + 1));
  const findersOf = perBlock(({ text }) => ({ word: finderIn(text, word), escape: finderIn(text, unicodeEscape) }));
  return (rows, run) => {
    const find = findersOf(rows);
    for (let row = run.from; row < run.to; row += 1) {
      if (rows.states[row] !== open) continue;
      const { start, end } = rows.lineAt(row);
      if (word.length === 0 || find.escape(start) < end || find.word(find.word(start) + 1) < end)
        rows.states[row] = unsure;
    }
  };
}

/** The function returns the needle's next place, or the text's length. It keeps its last result, so that many lines without the needle cost one search. */
function finderIn(text: Buffer, needle: Buffer): (from: number) => number {
  let searchedFrom = 0;
  let found = -1;
  return (from) => {
    if (from < searchedFrom || from > found) {
      const place = text.indexOf(needle, from);
      [searchedFrom, found] = [from, place < 0 ? text.length : place];
    }
    return found;
  };
}
