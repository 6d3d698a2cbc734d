/** Writes the blocks and the columns of one group. */
import { noFilter, sizings, type BloomFilter, type FilterKind } from '../../filter/bloom.js';
import { looksRandom } from '../../filter/looks-random.js';
import { blockTraits } from '../../filter/traits.js';
import { alphabets } from '../../filter/words.js';
import type { Block } from '../directory.js';
import { otherFields } from '../field-list.js';
import { PartReader, type Part } from '../part.js';
import type { DraftGroup } from './column-layout.js';
import { FieldColumns } from './field-columns.js';
import type { SegmentFileWriter } from './file-writer.js';
import type { RowRange } from './grouping.js';
import type { Kernels } from './kernels.js';
import { storeSplit } from './split-text.js';

/** The state that all groups of a segment share while it is written. */
export interface SegmentWriteState {
  readonly kernels: Kernels;
  readonly file: SegmentFileWriter;
  /** The columns of fields, the times and the runs wait here until all groups are written. In derived version 1 it is `file`. */
  readonly staged: SegmentFileWriter;
  readonly fromSeq: number;
  readonly hasText: boolean;
  readonly derivedVersion: number;
  /** The filters of the blocks written so far. */
  readonly filters: Readonly<Record<FilterKind, BloomFilter>>[];
  /** The attribute names of the groups written so far. The set includes `otherFields` if a group has too many to list. */
  readonly attributeNames: Set<string>;
  /** Their lines have fields of these names. The set includes `otherFields` if some are unknown. */
  readonly namesInLines: Set<string>;
}

/** The compression ratio that is assumed for labels and attributes when sizing a filter. */
const fieldCompression = 3;
/**
 * The columns of fields whose values are mostly distinct may together take these shares of the group's text. The longer
 * the lines are, the more a column saves.
 */
const optionalShares = { ofSize: 1 / 48, ofStored: 1 / 4 };
const foldingLetters = [Buffer.from('\u212a'), Buffer.from('\u017f')];

export function writeGroup(draft: SegmentWriteState, places: readonly RowRange[]): DraftGroup {
  const { kernels, file, staged } = draft;
  const { call } = kernels;
  const from = places[0]?.from ?? 0;
  const to = places.at(-1)?.to ?? 0;
  call.beginGroup(from);
  const columns = new FieldColumns(kernels, to - from, draft.derivedVersion >= 2);
  const blocks = places.map((place) => writeBlock(draft, place));
  const spareBytes = blocks.reduce(
    (sum, { text }) => sum + Math.min(optionalShares.ofSize * text.size, optionalShares.ofStored * text.length),
    0,
  );
  const fields = columns.finish({ file: staged, spareBytes }, file);
  for (const [name, column] of fields.attributes)
    if (name !== otherFields || column !== '') draft.attributeNames.add(name);
  for (const name of columns.namesInLines) draft.namesInLines.add(name);
  if (blocks.some(({ traits }) => (traits & blockTraits.unkeyedValues) !== 0)) draft.namesInLines.add(otherFields);
  const byBlock = (write: (from: number, to: number) => number, target = file): Part =>
    target.store((out) => places.forEach((place) => out.sized(kernels.bytes(write(place.from, place.to)))));
  const parts = {
    runs: staged.storeBytes(kernels.bytes(call.runsOfGroup())),
    seqs: byBlock(call.writeSeqs),
    times: byBlock(call.writeTimes, staged),
    nanos: file.storeBytes(kernels.bytes(call.writeNanos(from, to))),
    lengths: byBlock(call.writeLengths),
    shapes: file.storeBytes(kernels.bytes(call.writeShapes(from, to))),
  };
  return { blocks, parts, fields };
}

function writeBlock(
  { kernels, file, fromSeq, hasText, derivedVersion, filters }: SegmentWriteState,
  { from, to }: RowRange,
): Block {
  const { call } = kernels;
  const address = call.joinValues(from, to);
  const split = hasText && derivedVersion >= 3 ? storeSplit(kernels, file, address) : undefined;
  const text = kernels.bytes(address);
  // A block that looks random gets no filter: every gram is new, so it would be the largest and slowest to build.
  const isRandom = looksRandom(text);
  const textTraits = traitsOf(text);
  const part = hasText ? (split ?? file.storeBytes(text)) : { offset: 0, length: 0, size: text.length, crc: 0 };

  const totals = new PartReader(Buffer.from(kernels.bytes(call.addBlock(from, to, isRandom))));
  const storedBytes = (hasText ? part.length : part.size) + totals.number() / fieldCompression;
  const gramSizing = [sizings.gramsOfVersion1, sizings.gramsOfVersion2][derivedVersion - 1] ?? sizings.grams;
  const grams = isRandom ? noFilter : kernels.filter(call.gramKeys(), storedBytes, gramSizing);
  const ids = isRandom ? noFilter : kernels.filter(call.idKeys(), storedBytes, sizings.ids);
  const values = kernels.filter(call.valueKeys(), storedBytes, sizings.values);
  const alphabet = call.listBlockWords();
  const letters = alphabet === 0 ? noFilter : kernels.filter(call.letterKeys(), storedBytes, sizings.letters);
  filters.push({ grams, ids, values, letters });
  return {
    rowCount: to - from,
    runCount: totals.number(),
    fromSeq: fromSeq + totals.number(),
    toSeq: fromSeq + totals.number(),
    minMs: totals.signed(),
    minNanos: totals.number(),
    maxMs: totals.signed(),
    maxNanos: totals.number(),
    traits: textTraits | call.traitsOfBlock() | (values === noFilter ? blockTraits.unkeyedValues : 0),
    grams,
    ids,
    values,
    letters,
    unlistedAlphabet: isRandom ? alphabets.all : alphabet,
    text: part,
  };
}

const traitsOf = (text: Buffer): number =>
  (foldingLetters.some((letter) => text.includes(letter)) ? blockTraits.foldingLetters : 0) |
  (text.includes(0x1b) || text.includes('\\x') ? blockTraits.oddEscapes : 0);
