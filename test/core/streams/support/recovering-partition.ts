/** A partition that remembers every batch of its stream `s`, as snapshots do, and can put deleted ones back. A record's text is its seq. */
import { describeRange } from '../../../../src/core/sealing/segment-loader.js';
import {
  expectResult,
  lostPart,
  producerEntriesAt,
  readTailBatches,
  scanStoredBatches,
  type AppendCommand,
  type AppendConditions,
  type BatchEntry,
  type StreamView,
} from '../../../../src/core/streams/index.js';
import type { TailBatch } from '../../../../src/lib/base/ports/segment-codec.js';
import type { IndexEntry } from '../../../../src/lib/base/state-machine.js';
import { SealedPartition } from './sealed-partition.js';

export interface KeptBatch extends BatchEntry {
  readonly command: AppendCommand;
  readonly stored: TailBatch;
}

export class RecoveringPartition extends SealedPartition {
  override featureLevel = 6;
  readonly batches: KeptBatch[] = [];

  /** The stream is found while it is hidden too. */
  get stream(): StreamView {
    return this.machine.ownerOfName('s')!;
  }

  async write(count: number, conditions: AppendConditions = {}): Promise<void> {
    const { id, nextSeq } = this.stream;
    const texts = Array.from({ length: count }, (_, at) => `${nextSeq + at}`);
    const command = await this.appendCommand('s', texts, conditions);
    this.timeMs += 1;
    expectResult(this.run(command), 'appended');
    const entries = await scanStoredBatches(this.store, id, nextSeq, nextSeq + 1, 1);
    const [stored] = await readTailBatches(this.store, id, entries);
    this.batches.push({ ...entries[0]!, command, stored: stored! });
  }

  deleteThrough({ endSeq: firstSeq, bytesThrough: bytesBefore }: KeptBatch): void {
    expectResult(this.run({ type: 'set-first-seq', streamId: this.stream.id, firstSeq, bytesBefore }), 'first-seq-set');
  }

  /** Returns the result of recovering the batches as one segment. */
  putBack(batches: readonly KeptBatch[], { isLost = false } = {}) {
    const streamId = this.stream.id;
    const [first, last] = [batches[0]!, batches.at(-1)!];
    const range = { streamId, first, last, batchCount: batches.length, appendTimeMsMax: last.appendTimeMs };
    const facts = { ...describeRange(range), id: 0, sealLsn: 0 };
    if (isLost) return this.run({ type: 'recover-segment', segment: lostPart(facts) });
    const { id } = expectResult(this.run({ type: 'begin-segment', streamId }), 'segment-begun');
    this.files.set(
      id,
      batches.map(({ stored }) => stored),
    );
    const file = { id, sha256: id.toString(16).padStart(64, '0'), fileBytes: 1, generation: 1, search: undefined };
    return this.run({ type: 'recover-segment', segment: { ...facts, ...file } });
  }

  lowerTo({ firstSeq, bytesThrough, storedBytes }: KeptBatch) {
    const bytesBefore = bytesThrough - storedBytes;
    return this.run({ type: 'lower-first-seq', streamId: this.stream.id, firstSeq, bytesBefore });
  }

  async producerEntries(): Promise<IndexEntry[]> {
    const found: IndexEntry[] = [];
    const { stream } = this;
    for await (const entry of producerEntriesAt(this.history, stream, stream.nextSeq)) found.push(entry);
    return found;
  }

  /** Deletes the stream, and creates it again, empty and hidden. */
  deleteAndRecover(): void {
    const { timeResets, ...old } = this.stream;
    expectResult(this.run({ type: 'delete-stream', streamId: old.id, expectedEpoch: undefined }), 'stream-deleted');
    const stream = { ...old, bytesBefore: old.bytesThrough, recovery: undefined };
    const command = { stream, timeResets, manifest: 'm', salt: this.log.length, streamsMax: 9 };
    expectResult(this.run({ type: 'recover-stream', ...command }), 'stream-created');
  }

  finish(entries: readonly IndexEntry[]) {
    return this.run({ type: 'recover-producers', streamId: this.stream.id, entries, isLast: true });
  }
}
