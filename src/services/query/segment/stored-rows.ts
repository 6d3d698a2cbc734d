/**
 * Reads the columns from which a segment's records are reconstructed, without using derived parts. All methods throw
 * SegmentUnreadable.
 */
import type { Contents, StoredRowGroup } from './directory.js';
import type { PartFile } from './part-file.js';
import { PartReader, unreadable } from './part.js';
import { readValues, type ByteValues } from './values.js';

/** The columns of a group's rows, except their values. */
export class GroupRows {
  readonly rowCount: number;
  readonly times: Float64Array;
  /** The nanoseconds, stored as three byte planes. */
  readonly nanos: Buffer;
  /** The value of a row is from `bounds[row]` up to `bounds[row + 1]` in the texts of all blocks, one after another. */
  readonly bounds: Uint32Array;
  readonly shapes: ByteValues;
  readonly runBytes: Buffer;
  readonly runOfRow: Uint16Array;
  /** The start and end offset of each run's labels in `runBytes`. */
  readonly labelBounds: number[] = [];

  constructor(file: PartFile, group: StoredRowGroup) {
    const { parts, blocks } = group;
    const rowCount = (this.rowCount = blocks.reduce((sum, block) => sum + block.rowCount, 0));
    this.times = new Float64Array(rowCount);
    this.bounds = new Uint32Array(rowCount + 1);
    let start = 0;
    // The `times` array first serves as scratch space for the end offsets of the values.
    readByBlock(file.read(parts.lengths), group, this.times, (input, ends, block) => {
      input.sums(ends, start, false);
      start += blocks[block]?.text.size ?? 0;
      if (ends.at(-1) !== start || start >= 2 ** 31) throw unreadable('the values do not fill their block');
    });
    this.bounds.set(this.times, 1);
    readByBlock(file.read(parts.times), group, this.times, (input, times) => input.sums(times, 0, true));
    this.nanos = file.read(parts.nanos).raw(3 * rowCount);
    this.shapes = readValues(file.read(parts.shapes), new Uint16Array(rowCount));
    this.runBytes = file.bytesOf(parts.runs);
    this.runOfRow = new Uint16Array(rowCount);
    this.#readRuns();
  }

  /** The memory that the columns hold. */
  get bytes(): number {
    const { shapes, runBytes, labelBounds } = this;
    return 21 * this.rowCount + shapes.bytes.length + 4 * shapes.size + runBytes.length + 8 * labelBounds.length;
  }

  #readRuns(): void {
    const input = new PartReader(this.runBytes);
    for (let row = 0, run = 0; row < this.rowCount; run += 1) {
      this.labelBounds.push(input.skip(input.number()), input.position);
      this.runOfRow.fill(run, row, (row += input.atMost(this.rowCount - row)));
      // The run's size and time bounds are skipped, because only searches need them.
      for (let left = 3; left > 0; left -= 1) input.number();
    }
  }
}

/** A record's place holds its row in this many low bits, and the number of its group above them. */
export const rowBits = 14;
export const erasedPlace = -2;

/** Returns the place of each record, indexed by its seq minus the segment's first. */
export function readPlaces(file: PartFile, { groups, erased, fromSeq, toSeq }: Contents): Int32Array {
  const places = new Int32Array(toSeq - fromSeq).fill(-1);
  if (erased.size > 0) {
    const rowCount = groups.flatMap(({ blocks }) => blocks).reduce((sum, block) => sum + block.rowCount, 0);
    fillErased(file.read(erased), places.length - rowCount, places, erasedPlace);
  }
  const scratch = new Float64Array(Math.min(places.length, 2 ** rowBits));
  groups.forEach((group, number) => {
    const rowCount = readByBlock(file.read(group.parts.seqs), group, scratch, (input, seqs) =>
      input.sums(seqs, 0, true),
    );
    for (let row = 0; row < rowCount; row += 1) {
      const index = scratch[row] as number;
      if (places[index] !== -1) throw unreadable('a row is outside of its range, or has the seq of another');
      places[index] = (number << rowBits) | row;
    }
  });
  return places;
}

/** Reads a column of numbers, and returns how many rows it has. */
function readByBlock(
  input: PartReader,
  { blocks }: StoredRowGroup,
  values: Float64Array,
  read: (input: PartReader, values: Float64Array, block: number) => void,
): number {
  let row = 0;
  blocks.forEach(({ rowCount }, block) =>
    read(new PartReader(input.sized()), values.subarray(row, (row += rowCount)), block),
  );
  return row;
}

/**
 * Reads the part of a segment file that lists its erased records, which have no rows.
 *
 * Sets `value` at the index of each erased record.
 *
 * @param expected how many records of the segment have no rows
 * @throws SegmentUnreadable
 */
function fillErased(input: PartReader, expected: number, target: Int32Array, value: number): void {
  let end = 0;
  let count = 0;
  while (input.left > 0) {
    const from = end + input.atMost(target.length - end);
    end = from + input.atMost(target.length - from);
    target.fill(value, from, end);
    count += end - from;
  }
  if (count !== expected) throw unreadable('its rows and its erased records are not the records of its range');
}
