/** The end of a segment file, which says where everything else is. docs/formats/segments.md has the layout. */
import type { SeqRange } from '../common/records.js';
import type { RecordSpan } from '../common/segments.js';
import { noFilter, stripeCounts, type BloomFilter, type FilterKind, type FilterShape } from '../filter/bloom.js';
import { blockTraits } from '../filter/traits.js';
import { alphabets } from '../filter/words.js';
import { unreadable, type Part, type PartReader, type PartWriter } from './part.js';

export const magic = 0x4c425347;
/**
 * The version of the parts that store the batches. Sealed files are the only copy of their records, so every version
 * stays readable.
 */
export const formatVersion = 3;
/** A file with a split text has this version instead. Release 0.4.0 cannot read it. */
export const formatVersionWithSplits = 4;
/**
 * The version of the derived parts. It changes with the filters, and with the rules for a record's event time, level or
 * fields.
 */
export const derivedVersion = 3;
/**
 * Sealed files keep the version that they were built with, so an earlier one stays searchable. It can also still be
 * written, because a lost file is only accepted from a rebuild that gives the same bytes.
 */
export const isKnownDerivedVersion = (version: number): boolean => version >= 1 && version <= derivedVersion;
/** The trailer holds the size and the checksum of the directory, the version and the magic number. */
export const trailerBytes = 16;

/** Bounds the columns that a search decodes for one block. */
export const groupRowsMax = 2 ** 14;

export const nanosPerMs = 1_000_000;

/** A time is kept as milliseconds and the nanoseconds after them, because a number cannot hold both. */
export const nanosOf = (ms: number, nanos: number): bigint => BigInt(ms) * 1_000_000n + BigInt(nanos);

/** A block is rows whose values are compressed together. It holds a subset of the records in its seq range. */
export interface StoredBlock extends SeqRange {
  readonly rowCount: number;
  readonly runCount: number;
  /** The part's `length` is 0 in a segment without text. */
  readonly text: Part;
}

interface BlockFacts extends Readonly<Record<FilterKind, FilterShape>> {
  readonly minMs: number;
  readonly minNanos: number;
  readonly maxMs: number;
  readonly maxNanos: number;
  /** The bits of `blockTraits`. */
  readonly traits: number;
  /** The alphabet of the block's words that the list of words lacks. */
  readonly unlistedAlphabet: number;
}

export interface Block extends StoredBlock, BlockFacts {}

export const spanOf = (block: Block): RecordSpan => ({
  fromSeq: block.fromSeq,
  toSeq: block.toSeq,
  minNanos: nanosOf(block.minMs, block.minNanos),
  maxNanos: nanosOf(block.maxMs, block.maxNanos),
});

const storedParts = ['runs', 'seqs', 'times', 'nanos', 'lengths', 'shapes'] as const;
type StoredPart = (typeof storedParts)[number];
export type GroupPart = StoredPart | 'fields';

/** Blocks that share their columns. */
export interface StoredRowGroup {
  readonly blocks: readonly StoredBlock[];
  readonly parts: Readonly<Record<StoredPart, Part>>;
}

export interface RowGroup {
  readonly blocks: readonly Block[];
  readonly parts: Readonly<Record<GroupPart, Part>>;
}

/** The payloads of consecutive batches, in a plain file. */
export interface Pack {
  readonly batchCount: number;
  readonly part: Part;
}

/** The part of the directory that is needed to reconstruct the batches. A file has either packs or groups. */
export interface Contents extends SeqRange {
  /** The name of the file. A name that ends with a hyphen is only a prefix. */
  readonly name: string;
  readonly hasText: boolean;
  readonly headers: Part;
  readonly spans: Part;
  readonly frames: Part;
  /** The list of erased records, which is empty if there are none and in a plain file. */
  readonly erased: Part;
  readonly packs: readonly Pack[];
  readonly groups: readonly StoredRowGroup[];
}

/** The whole directory, including the parts that were derived for searches. */
export interface Directory extends Contents {
  readonly derivedVersion: number;
  readonly summary: Part;
  readonly groups: readonly RowGroup[];
  /** A kind of filter that no block has needs no stripes. */
  readonly stripes: Readonly<Record<FilterKind, readonly Part[]>>;
  /** Derived version 1 has no list of words. */
  readonly words: WordListParts | undefined;
}

export interface WordListParts {
  readonly text: Part;
  /** The blocks that have each word. */
  readonly blocks: Part;
  /** A filter of the words' letters, with one stripe. It saves most look-ups that find nothing from reading a part. */
  readonly sketch: BloomFilter;
}

export const sketchBytesMax = (blockCount: number): number => Math.min(4096, 128 * blockCount);

export function writeDirectory(out: PartWriter, directory: Contents | Directory): void {
  writeContents(out, directory);
  if (!('summary' in directory)) return out.number(0);
  out.number(directory.derivedVersion);
  out.part(directory.summary);
  const { stripes, words } = directory;
  for (const stripe of stripes.grams) out.part(stripe);
  if (words !== undefined) writeWordsAndValues(out, stripes, words);
  if (directory.derivedVersion >= 3) writeStripes(out, stripes.ids);
  for (const { blocks, parts } of directory.groups) {
    out.part(parts.fields);
    for (const block of blocks) writeBlockFacts(out, block, directory.derivedVersion);
  }
}

function writeContents(out: PartWriter, contents: Contents): void {
  const { name, fromSeq, toSeq, hasText, headers, spans, frames, erased, packs, groups } = contents;
  out.sized(Buffer.from(name));
  out.number(fromSeq);
  out.number(toSeq - fromSeq);
  out.number(Number(hasText));
  for (const part of [headers, spans, frames, erased]) out.part(part);
  out.number(packs.length);
  for (const { batchCount, part } of packs) {
    out.number(batchCount);
    out.part(part);
  }
  out.number(groups.length);
  for (const { blocks, parts } of groups) {
    for (const part of storedParts) out.part(parts[part]);
    out.number(blocks.length);
    for (const block of blocks) {
      out.number(block.rowCount);
      out.number(block.runCount);
      out.number(block.fromSeq - fromSeq);
      out.number(block.toSeq - fromSeq);
      out.part(block.text);
    }
  }
}

function writeWordsAndValues(
  out: PartWriter,
  stripes: Directory['stripes'],
  { text, blocks, sketch }: WordListParts,
): void {
  writeStripes(out, stripes.values);
  writeStripes(out, stripes.letters);
  out.part(text);
  out.part(blocks);
  writeShape(out, sketch);
  out.raw(sketch.bits);
}

function writeStripes(out: PartWriter, parts: readonly Part[]): void {
  out.number(Number(parts.length > 0));
  for (const part of parts) out.part(part);
}

function writeShape(out: PartWriter, { stripeBytes, probes }: FilterShape): void {
  out.number(stripeBytes);
  out.number(probes);
}

function writeBlockFacts(out: PartWriter, block: BlockFacts, version: number): void {
  const hasWords = version >= 2;
  out.signed(block.minMs);
  out.number(block.minNanos);
  out.signed(block.maxMs);
  out.number(block.maxNanos);
  out.number(hasWords ? block.traits : block.traits & blockTraits.foldingLetters);
  writeShape(out, block.grams);
  if (!hasWords) return;
  writeShape(out, block.values);
  writeShape(out, block.letters);
  out.number(block.unlistedAlphabet);
  if (version >= 3) writeShape(out, block.ids);
}

/** This limit is far above any real segment. It keeps a damaged count from allocating gigabytes. */
const recordsMax = 2 ** 25;

/** Reads the directory without its derived parts. @throws SegmentUnreadable */
export function readContents(input: PartReader): Contents {
  const name = input.text();
  const fromSeq = input.number();
  const range = { fromSeq, toSeq: fromSeq + input.atMost(recordsMax) };
  const hasText = input.atMost(1) === 1;
  const headers = input.part();
  const spans = input.part();
  const frames = input.part();
  const erased = input.part();
  const packs = Array.from({ length: input.count() }, () => ({ batchCount: input.number(), part: input.part() }));
  let rows = 0;
  const groups = Array.from({ length: input.count() }, (): StoredRowGroup => {
    const parts = {} as Record<StoredPart, Part>;
    for (const part of storedParts) parts[part] = input.part();
    const blocks = Array.from({ length: input.count() }, () => readBlock(input, range));
    const rowCount = blocks.reduce((sum, block) => sum + block.rowCount, 0);
    if (rowCount === 0 || rowCount > groupRowsMax) throw unreadable(`a group has ${rowCount} rows`);
    rows += rowCount;
    return { blocks, parts };
  });
  const rowsMax = packs.length > 0 ? 0 : range.toSeq - fromSeq;
  if (erased.size > 0 ? rows >= rowsMax : rows !== rowsMax)
    throw unreadable('its groups do not have the records of its range');
  return { name, ...range, hasText, headers, spans, frames, erased, packs, groups };
}

function readBlock(input: PartReader, { fromSeq, toSeq }: SeqRange): StoredBlock {
  const rowCount = input.number();
  return {
    rowCount,
    runCount: input.atMost(rowCount),
    fromSeq: fromSeq + input.atMost(toSeq - fromSeq),
    toSeq: fromSeq + input.atMost(toSeq - fromSeq),
    text: input.part(),
  };
}

/** @throws SegmentUnreadable, also for a plain file, and for one with an unknown derived version */
export function readDirectory(input: PartReader): Directory {
  const contents = readContents(input);
  const version = input.number();
  if (!isKnownDerivedVersion(version)) throw unreadable('it has nothing that this version can search by');
  const summary = input.part();
  const hasWords = version >= 2;
  const stripesOf = (kind: FilterKind): Part[] =>
    kind === 'grams' || (hasWords && input.atMost(1) === 1)
      ? Array.from({ length: stripeCounts[kind] }, () => input.part())
      : [];
  const stripes = { grams: stripesOf('grams'), values: stripesOf('values'), letters: stripesOf('letters') };
  const words = hasWords ? { text: input.part(), blocks: input.part(), sketch: readSketch(input) } : undefined;
  const ids = version >= 3 ? stripesOf('ids') : [];
  const groups = contents.groups.map(({ parts, blocks }) => ({
    parts: { ...parts, fields: input.part() },
    blocks: blocks.map((block) => withFacts(block, input, version)),
  }));
  return { ...contents, derivedVersion: version, summary, groups, stripes: { ...stripes, ids }, words };
}

const probesMax = 32;

function readShape(input: PartReader): FilterShape {
  const shape = { stripeBytes: input.number(), probes: input.atMost(probesMax) };
  return shape.stripeBytes === 0 ? noFilter : shape;
}

function readSketch(input: PartReader): BloomFilter {
  const { stripeBytes, probes } = readShape(input);
  // The copy lets go of the directory's other bytes.
  return { stripeBytes, probes, bits: new Uint8Array(input.raw(stripeBytes)) };
}

/** A block may have any trait that its derived version does not record. */
function readTraits(input: PartReader, version: number): number {
  const all = 2 * blockTraits.oddNames - 1;
  const recorded = version >= 3 ? all : version === 2 ? 2 * blockTraits.invalidJson - 1 : blockTraits.foldingLetters;
  return input.atMost(recorded) | (all & ~recorded);
}

const withFacts = (
  { rowCount, runCount, fromSeq, toSeq, text }: StoredBlock,
  input: PartReader,
  version: number,
): Block => ({
  rowCount,
  runCount,
  fromSeq,
  toSeq,
  text,
  minMs: input.signed(),
  minNanos: input.atMost(nanosPerMs - 1),
  maxMs: input.signed(),
  maxNanos: input.atMost(nanosPerMs - 1),
  traits: readTraits(input, version),
  grams: readShape(input),
  values: version >= 2 ? readShape(input) : noFilter,
  letters: version >= 2 ? readShape(input) : noFilter,
  unlistedAlphabet: version >= 2 ? input.atMost(alphabets.all) : alphabets.all,
  ids: version >= 3 ? readShape(input) : noFilter,
});

/** @throws SegmentUnreadable if the directory is that of another file */
export function requireName({ name }: Contents, path: string): void {
  const own = path.slice(path.lastIndexOf('/') + 1);
  if (name.endsWith('-') ? !own.startsWith(name) : own !== name) throw unreadable('it is another segment');
}
