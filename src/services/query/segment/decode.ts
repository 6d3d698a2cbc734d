/** Gives back the batches of a segment file, byte for byte. */
import { crc32 } from '@node-rs/crc32';
import { ByteBuffer } from '../../../lib/base/byte-buffer.js';
import { joinRecordSet, type RecordParts } from '../../../lib/records/parts.js';
import type { WholeBatch } from './batch-facts.js';
import { readListed, type ListedBatch } from './batch-list.js';
import { GroupReader, type Run } from './group-reader.js';
import { unreadable } from './part.js';
import { RowView } from './row-view.js';
import type { SegmentFile } from './segment-file.js';

/** @throws SegmentUnreadable, also for a segment without text */
export function decodeBatches(file: SegmentFile): WholeBatch[] {
  if (!file.directory.hasText) throw unreadable('it has no text');
  const listed = listBatches(file);
  const records = new RecordsBySeq(file);
  const out = new ByteBuffer(records.textBytes + 2 ** 12);
  const ends = listed.map((batch) => {
    const start = out.length;
    const { firstSeq, uncompressedBytes, contentCrc } = batch.facts;
    if ('frame' in batch) joinRecordSet(out, batch.frame, (index) => records.at(firstSeq + index), unreadable);
    else {
      const copy = file.bytesOf(batch.copy);
      out.reserve(copy.length);
      out.copy(copy, 0, copy.length);
    }
    if (out.length - start !== uncompressedBytes || crc32(out.bytes.subarray(start, out.length)) !== contentCrc)
      throw unreadable(`the batch at seq ${firstSeq} fails its checksum`);
    return out.length;
  });
  return listed.map(({ facts }, at) => ({ facts, content: out.bytes.subarray(ends[at - 1] ?? 0, ends[at]) }));
}

function listBatches(file: SegmentFile): ListedBatch[] {
  const { fromSeq, toSeq, batches } = file.directory;
  const listed: ListedBatch[] = [];
  let seq = fromSeq;
  for (const input = file.read(batches); input.left > 0;) {
    const batch = readListed(input, listed.at(-1)?.facts);
    if (batch.facts.firstSeq !== seq) throw unreadable('its batches do not follow each other');
    seq += batch.facts.recordCount;
    listed.push(batch);
  }
  if (seq !== toSeq) throw unreadable('its batches do not have the records of its range');
  return listed;
}

interface PlacedRun {
  readonly group: GroupReader;
  readonly run: Run;
  readonly text: Buffer;
  /** Of the block, in the group's `bounds`. */
  readonly textStart: number;
}

/** Records that follow each other lie in different blocks, so it holds all of them decoded. */
class RecordsBySeq extends RowView implements RecordParts {
  textBytes = 0;
  readonly #fromSeq: number;
  readonly #runs: PlacedRun[] = [];
  /** By seq: the number of the record's run from 1, and its row. */
  readonly #runNumbers: Uint32Array;
  readonly #rows: Uint16Array;
  #placed: PlacedRun | undefined;

  constructor(file: SegmentFile) {
    super();
    const { fromSeq, toSeq, groups } = file.directory;
    this.#fromSeq = fromSeq;
    this.#runNumbers = new Uint32Array(toSeq - fromSeq);
    this.#rows = new Uint16Array(toSeq - fromSeq);
    for (const stored of groups) {
      const group = new GroupReader(file, stored, '');
      for (const block of stored.blocks) {
        const runs = group.runsOf(block);
        const textStart = group.bounds[runs[0]?.from ?? 0] as number;
        const text = file.bytesOf(block.text);
        this.textBytes += text.length;
        for (const run of runs) this.#place({ group, run, text, textStart });
      }
    }
  }

  at(seq: number): this {
    const placed = (this.#placed = this.#runs[(this.#runNumbers[seq - this.#fromSeq] as number) - 1]);
    if (placed === undefined) throw unreadable(`no row has seq ${seq}`);
    const { group, run, text, textStart } = placed;
    const row = this.#rows[seq - this.#fromSeq] as number;
    group.show(this, run, row);
    this.bytes = text;
    this.start = (group.bounds[row] as number) - textStart;
    this.end = (group.bounds[row + 1] as number) - textStart;
    return this;
  }

  labelBytes(): Uint8Array {
    const { group, run } = this.#placed as PlacedRun;
    return group.labelBytes.subarray(run.labelsStart, run.labelsEnd);
  }

  #place(placed: PlacedRun): void {
    const number = this.#runs.push(placed);
    const { seqs } = placed.group;
    for (let row = placed.run.from; row < placed.run.to; row += 1) {
      const index = (seqs[row] as number) - this.#fromSeq;
      this.#runNumbers[index] = number;
      this.#rows[index] = row;
    }
  }
}
