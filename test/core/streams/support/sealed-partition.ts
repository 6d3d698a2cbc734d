/** A partition in memory whose streams can be sealed. Its files are lists of batches, so that no codec is involved. */
import { LogboomError } from '../../../../src/lib/base/errors.js';
import type {
  BatchHeader,
  SegmentReader,
  SegmentRef,
  TailBatch,
} from '../../../../src/lib/base/ports/segment-codec.js';
import { loadSegmentRange } from '../../../../src/core/sealing/segment-loader.js';
import {
  asSent,
  expectResult,
  findSealedRepeat,
  historyReader,
  nextPhysicalDeletion,
  type AppendCommand,
} from '../../../../src/core/streams/index.js';
import { MemoryStore } from './memory-store.js';
import { TestPartition } from './partition.js';
import { tools } from './records.js';

function tableOf(headers: BatchHeader[]) {
  const last = headers.at(-1)!;
  const producers = headers.flatMap(({ producer }) => producer ?? []);
  let bytes = 0;
  return {
    firstSeqs: Float64Array.from([...headers.map(({ firstSeq }) => firstSeq), last.firstSeq + last.recordCount]),
    bytesBefore: Float64Array.from([0, ...headers.map(({ storedBytes }) => (bytes += storedBytes))]),
    lsns: Float64Array.from(headers, ({ lsn }) => lsn),
    appendTimesMs: Float64Array.from(headers, ({ appendTimeMs }) => appendTimeMs),
    codecs: Uint8Array.from(headers, ({ codec }) => codec),
    uncompressedBytes: Uint32Array.from(headers, ({ uncompressedBytes }) => uncompressedBytes),
    contentCrcs: Uint32Array.from(headers, ({ contentCrc }) => contentCrc),
    producerNumbers: Uint32Array.from(headers, ({ producer }) => producers.indexOf(producer!) + 1),
    firstRecordNumbers: Float64Array.from(headers, ({ producer }) => producer?.firstRecordNumber ?? 0),
    producers,
  };
}

function spansOf(headers: BatchHeader[]) {
  const spans = new Map<number, number[]>();
  for (const { producer, recordCount } of headers) {
    if (producer === undefined) continue;
    const from = spans.get(producer.lsn)?.[1] ?? producer.firstRecordNumber;
    spans.set(producer.lsn, [producer.lsn, from, producer.firstRecordNumber + recordCount]);
  }
  return Float64Array.from([...spans.values()].flat());
}

export class SealedPartition extends TestPartition {
  override featureLevel = 3;
  /** By id. */
  readonly files = new Map<number, TailBatch[]>();
  /** The ids of the files that this replica cannot read. */
  readonly lacking = new Set<number>();
  /** The ids of the files that were read. */
  readonly opened = new Set<number>();
  onOpen: ((id: number) => void) | undefined;

  /** Whether all segments count as being in the repository. */
  isRemote = false;

  readonly #reads: SegmentReader = {
    table: async (segment) => tableOf(this.#open(segment).map(({ header }) => header)),
    isRemote: () => this.isRemote,
    producerSpans: async (segment) => spansOf(this.#open(segment).map(({ header }) => header)),
    payloads: async (segment, { indexes }) => indexes.map((index) => this.#open(segment)[index]!.payload),
  };

  get history() {
    return historyReader({
      machine: this.machine,
      reader: this.store,
      segments: { reads: this.#reads, batchTools: tools },
    });
  }

  /** Begins a segment of the oldest unsealed batches, and answers the command that seals it. */
  async build(name: string, batchesMax = Infinity, fromSeq?: number) {
    const stream = this.view(name);
    const { id } = expectResult(this.run({ type: 'begin-segment', streamId: stream.id }), 'segment-begun');
    const batches: TailBatch[] = [];
    const bounds = {
      streamId: stream.id,
      fromSeq: fromSeq ?? this.tailSeq(name),
      toSeq: stream.nextSeq,
      weightMax: Infinity,
      batchesMax,
      spanMsMax: Infinity,
      marks: stream.erasures.marks,
    };
    const draft = { add: (added: TailBatch[]) => batches.push(...added) };
    const parts = { replica: { reader: this.store }, environment: tools };
    const { facts } = await loadSegmentRange(parts, bounds, draft as never, new AbortController().signal);
    this.files.set(id, batches);
    const file = { id, sha256: id.toString(16).padStart(64, '0'), fileBytes: 1 };
    return {
      type: 'seal-segment',
      segment: { ...facts, ...file, sealLsn: 0, generation: 0, search: undefined },
    } as const;
  }

  async seal(name: string, batchesMax = Infinity) {
    const command = await this.build(name, batchesMax);
    expectResult(this.run(command), 'segment-sealed');
    return command.segment;
  }

  tailSeq(name: string): number {
    const { id, firstSeq } = this.view(name);
    return this.machine.segments.of(id).at(-1)?.toSeq ?? firstSeq;
  }

  /** As the leader does it. */
  async propose(command: AppendCommand) {
    const result = this.run(command);
    if (result.type !== 'maybe-sealed') return result;
    const repeat = await findSealedRepeat(this.history, command.streamId, result, command.producer!.firstRecordNumber);
    return this.run({ ...command, repeat: await asSent(this.history, repeat, command) });
  }

  /** The next step of physical deletion, to be carried out by the caller. */
  nextDeletion(batchesMax = 3, persistedLsn = this.store.appliedLsn) {
    const hasFile = ({ id }: SegmentRef) => !this.lacking.has(id);
    return nextPhysicalDeletion(this.machine, this.store, { persistedLsn, batchesMax, hasFile });
  }

  async release(stepsMax = Infinity, persistedLsn = this.store.appliedLsn): Promise<void> {
    for (let steps = 0; steps < stepsMax; steps += 1) {
      const step = await this.nextDeletion(3, persistedLsn);
      if (step === undefined) return;
      this.store.deletePhysically(step.deletion);
      step.done();
    }
  }

  /** Replaces the store with what a snapshot of it holds. */
  async install(): Promise<void> {
    const view = await this.machine.logicalView(this.store);
    const all = await this.store.scanIndex({ from: Uint8Array.of(0x10), to: Uint8Array.of(0xff), limit: Infinity });
    const live = all.filter(({ key, value }) => view.isLive(key, value));
    const store = new MemoryStore();
    store.appliedLsn = this.store.appliedLsn;
    store.write(live);
    for (const lsn of live.flatMap(({ key, value }) => view.recordsLsn(key, value) ?? [])) {
      store.records.set(lsn, this.store.records.get(lsn)!);
    }
    this.store = store;
    this.lacking.clear();
    await this.restart();
  }

  #open({ id }: SegmentRef) {
    if (this.lacking.has(id)) throw new LogboomError('SEGMENT_UNAVAILABLE', 'no file', { facts: { segment: id } });
    this.opened.add(id);
    this.onOpen?.(id);
    return this.files.get(id)!;
  }
}
