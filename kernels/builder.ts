/** The module behind src/services/query/segment/write, which does all of a build's work for each row and each byte. */
import { beginResults, Bytes } from './base/bytes';
import { setHashSeed } from './base/dictionary';
import { freeAll, unset } from './base/memory';

export { allocateForSegment, usedBytes } from './base/memory';
export {
  commonCodeOf,
  entriesOf,
  entryCountOf,
  giveUpColumn,
  isOptional,
  newColumn,
  writeColumn,
} from './columns/column';
export { writeOutlinedColumn, writeOutlineGaps } from './columns/outline';
export { gramKeys, idKeys, indexCompound, traitsOfBlock, valueKeys } from './index/block-index';
export { filterBits } from './index/bloom';
export { letterKeys } from './index/letters';
export { listBlockWords, writeWordBlocks, writeWords } from './index/word-list';
export { addBlock, beginColumns, beginGroup, beginGroups, joinValues, runsOfGroup } from './rows/group';
export { endOfBlock, sortRows } from './rows/order';
export {
  addBatch,
  addRecord,
  addShape,
  addSource,
  beginRecords,
  setTopicPrefix,
  sourceCount,
  writeSources,
} from './rows/records';
export {
  writeErased,
  writeLengths,
  writeNanos,
  writeSeqs,
  writeShapes,
  writeSourceTotals,
  writeTimes,
} from './rows/row-parts';
export { sectionEnds, splitText } from './split/splitter';
export { defineLevelKey, defineLevelLetter, defineLevelName, defineLevelWord } from './text/level-tables';

let argument = unset<Bytes>();

/** Frees all memory of the segment before. The seed must be odd. */
export function reset(hashSeed: u32): void {
  freeAll();
  beginResults();
  setHashSeed(hashSeed);
  argument = Bytes.create();
}

/** Returns room for bytes that TypeScript passes to the next call. */
export function roomForArgument(bytes: i32): i32 {
  return argument.reserve(bytes);
}
