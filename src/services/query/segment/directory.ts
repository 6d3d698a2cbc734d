/** The end of a segment file, which says where everything else is. docs/formats/segments.md has the layout. */
import type { SeqRange } from '../common/records.js';
import type { Span } from '../common/segments.js';
import { stripeCount, type FilterShape } from '../filter/bloom.js';
import { unreadable, type Part, type PartReader, type PartWriter } from './part.js';

export const magic = 0x4c425347;
/** Changes with whatever an earlier release would misread, and with what is taken for a record's time, level or fields. */
export const formatVersion = 2;
/** The size and the checksum of the directory, the version and the magic number. */
export const trailerBytes = 16;

/** Bounds the columns that a search decodes for one block. */
export const groupRowsMax = 2 ** 14;

export const nanosPerMs = 1_000_000;

/** A time is kept as milliseconds and the nanoseconds after them, because a number cannot hold both. */
export const nanosOf = (ms: number, nanos: number): bigint => BigInt(ms) * 1_000_000n + BigInt(nanos);

/** Rows whose values are compressed together and have one filter. They are some of the records of its range of seqs. */
export interface Block extends SeqRange, FilterShape {
  readonly rowCount: number;
  readonly runCount: number;
  readonly minMs: number;
  readonly minNanos: number;
  readonly maxMs: number;
  readonly maxNanos: number;
  readonly hasFoldingLetters: boolean;
  /** Its `length` is 0 in a segment without text. */
  readonly text: Part;
}

export const spanOf = (block: Block): Span => ({
  fromSeq: block.fromSeq,
  toSeq: block.toSeq,
  minNanos: nanosOf(block.minMs, block.minNanos),
  maxNanos: nanosOf(block.maxMs, block.maxNanos),
});

export const groupParts = ['runs', 'seqs', 'times', 'nanos', 'lengths', 'shapes', 'fields'] as const;
export type GroupPart = (typeof groupParts)[number];

/** Blocks that share their columns. */
export interface Group {
  readonly blocks: readonly Block[];
  readonly parts: Readonly<Record<GroupPart, Part>>;
}

export interface Directory extends SeqRange {
  /** Of the file. */
  readonly name: string;
  readonly hasText: boolean;
  readonly batches: Part;
  readonly summary: Part;
  readonly groups: readonly Group[];
  readonly stripes: readonly Part[];
}

export function writeDirectory(out: PartWriter, directory: Directory): void {
  const { name, fromSeq, toSeq, hasText, batches, summary, groups, stripes } = directory;
  out.sized(Buffer.from(name));
  out.number(fromSeq);
  out.number(toSeq - fromSeq);
  out.number(Number(hasText));
  out.part(batches);
  out.part(summary);
  for (const stripe of stripes) out.part(stripe);
  out.number(groups.length);
  for (const { blocks, parts } of groups) {
    for (const part of groupParts) out.part(parts[part]);
    out.number(blocks.length);
    for (const block of blocks) writeBlock(out, block, fromSeq);
  }
}

function writeBlock(out: PartWriter, block: Block, fromSeq: number): void {
  out.number(block.rowCount);
  out.number(block.runCount);
  out.number(block.fromSeq - fromSeq);
  out.number(block.toSeq - fromSeq);
  out.signed(block.minMs);
  out.number(block.minNanos);
  out.signed(block.maxMs);
  out.number(block.maxNanos);
  out.number(Number(block.hasFoldingLetters));
  out.number(block.stripeBytes);
  out.number(block.probes);
  out.part(block.text);
}

/** @throws SegmentUnreadable */
export function readDirectory(input: PartReader): Directory {
  const name = input.text();
  const fromSeq = input.number();
  const range = { fromSeq, toSeq: fromSeq + input.number() };
  const hasText = input.atMost(1) === 1;
  const batches = input.part();
  const summary = input.part();
  const stripes = Array.from({ length: stripeCount }, () => input.part());
  let rows = 0;
  const groups = Array.from({ length: input.count() }, (): Group => {
    const parts = {} as Record<GroupPart, Part>;
    for (const part of groupParts) parts[part] = input.part();
    const blocks = Array.from({ length: input.count() }, () => readBlock(input, range));
    const rowCount = blocks.reduce((sum, block) => sum + block.rowCount, 0);
    if (rowCount === 0 || rowCount > groupRowsMax) throw unreadable(`a group has ${rowCount} rows`);
    rows += rowCount;
    return { blocks, parts };
  });
  if (rows !== range.toSeq - fromSeq) throw unreadable('its groups do not have the records of its range');
  return { name, ...range, hasText, batches, summary, groups, stripes };
}

const probesMax = 32;

function readBlock(input: PartReader, { fromSeq, toSeq }: SeqRange): Block {
  const rowCount = input.number();
  return {
    rowCount,
    runCount: input.atMost(rowCount),
    fromSeq: fromSeq + input.atMost(toSeq - fromSeq),
    toSeq: fromSeq + input.atMost(toSeq - fromSeq),
    minMs: input.signed(),
    minNanos: input.atMost(nanosPerMs - 1),
    maxMs: input.signed(),
    maxNanos: input.atMost(nanosPerMs - 1),
    hasFoldingLetters: input.atMost(1) === 1,
    stripeBytes: input.number(),
    probes: input.atMost(probesMax),
    text: input.part(),
  };
}
