/** The records of a system stream. A record is `{"key":K,"value":V}`, or `{"key":K}` for a removal. */
import { LogboomError } from '../../../lib/base/errors.js';
import { requireFeatureLevel, secondFeatureLevel } from '../../../lib/base/feature-level.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { nextIdentity } from '../../../lib/base/ports/random.js';
import { ProtobufReader, ProtobufWriter } from '../../../lib/base/protobuf.js';
import type { SystemStream } from '../../../lib/base/shards.js';
import type { StreamsReplica } from '../../cluster/index.js';
import { appendCommand, encodeCommand, expectResult, historyReader, PageReader } from '../../../core/streams/index.js';
import type { StreamsCommand, StreamsLimits, StreamsResult, StreamView } from '../../../core/streams/index.js';
import type { Router } from '../common/routing.js';

export interface SystemStreamParts {
  readonly environment: Environment;
  readonly router: Router;
  readonly limits: StreamsLimits;
  readonly featureLevel: () => number;
}

/** Undefined removes the key. */
export type TableEdit<Value> = readonly [key: string, value: Value | undefined];

/**
 * The number of bytes that are read or rewritten at a time, so that no turn of the event loop is long. It fits a log
 * entry whatever limits.batchBytes is.
 */
export const systemChunkBytes = 60 * 1024;

export class SystemRecords<Value> {
  readonly #name: SystemStream;
  readonly #parts: SystemStreamParts;

  constructor(name: SystemStream, parts: SystemStreamParts) {
    this.#name = name;
    this.#parts = parts;
  }

  get replica(): StreamsReplica {
    const { router } = this.#parts;
    return router.replica(router.partitionOf(this.#name));
  }

  get stream(): StreamView | undefined {
    return this.replica.machine.streamByName(this.#name);
  }

  get appendBytesMax(): number {
    return Math.max(systemChunkBytes, this.#parts.limits.batchBytesMax);
  }

  /** Visits the records from `seq` on, and returns the stream's next seq. @throws LogboomError RECORD_TRIMMED */
  async read(seq: number, visit: (edit: TableEdit<Value>) => void): Promise<number> {
    for (let next = seq; ;) {
      const { edits, isEnd } = await this.readPage(next);
      for (const edit of edits) visit(edit);
      next += edits.length;
      if (isEnd) return next;
    }
  }

  /** A page may end inside a batch; the stream never does. @throws LogboomError RECORD_TRIMMED */
  async readPage(seq: number): Promise<{ readonly edits: TableEdit<Value>[]; readonly isEnd: boolean }> {
    const { replica } = this;
    const pages = new PageReader({ ...this.#parts.environment, machine: replica.machine });
    const request = { start: { type: 'seq', seq }, direction: 'forward', maxBytes: systemChunkBytes } as const;
    const { slices, end } = await pages.readPage(historyReader(replica), this.#name, request);
    const edits = slices.flatMap(({ payload, windowOffset, windowCount }) =>
      [...editsOf<Value>(payload)].slice(windowOffset, windowOffset + windowCount),
    );
    return { edits, isEnd: end === 'stream' };
  }

  async create(): Promise<void> {
    const result = await this.#propose({
      type: 'create-stream',
      name: this.#name,
      epoch: nextIdentity(this.#parts.environment.random),
      config: { retentionAgeMs: 0, retentionBytes: 0, indexDisabled: true },
      fencingToken: '',
      ifNotExists: true,
      streamsMax: Number.MAX_SAFE_INTEGER,
    });
    expectResult(result, 'stream-created');
  }

  /** @throws LogboomError SEQ_MISMATCH, and as an append */
  async append(expectedNextSeq: number, records: readonly Uint8Array[]): Promise<void> {
    const { environment, limits } = this.#parts;
    const payload = Buffer.concat(records);
    const batch = {
      codec: Codec.none,
      recordCount: records.length,
      uncompressedBytes: payload.length,
      contentCrc: environment.crc32(payload),
      payload,
    };
    const command = appendCommand(this.requireStream(), batch, { expectedNextSeq }, limits);
    expectResult(await this.#propose(command), 'appended');
  }

  async dropBefore(firstSeq: number): Promise<void> {
    const command = { type: 'set-first-seq', streamId: this.requireStream().id, firstSeq } as const;
    expectResult(await this.#propose(command), 'first-seq-set');
  }

  /** The caller must have seen the stream before. A system stream is never deleted. */
  requireStream(): StreamView {
    const { stream } = this;
    if (stream === undefined) throw new LogboomError('NOT_LEADER', `the replica of ${this.#name} is being rebuilt`);
    return stream;
  }

  async #propose(command: StreamsCommand): Promise<StreamsResult> {
    const featureLevel = this.#parts.featureLevel();
    requireFeatureLevel(`the system stream ${this.#name}`, secondFeatureLevel, featureLevel);
    const stamp = { timeMs: Math.floor(this.#parts.environment.clock.wallMs()), featureLevel };
    return (await this.replica.propose(encodeCommand(command, stamp))).result;
  }
}

/**
 * Encodes a RecordSet of one Record, which has only a value. Concatenating such sets gives a RecordSet of several
 * records.
 */
export function encodeRecord([key, value]: TableEdit<unknown>): Uint8Array {
  return new ProtobufWriter().message(1, new ProtobufWriter().string(1, JSON.stringify({ key, value }))).finish();
}

/** @param payload the payload of a batch of a system stream, which is never compressed */
export function* editsOf<Value>(payload: Uint8Array): Iterable<TableEdit<Value>> {
  for (const records = new ProtobufReader(payload); records.next();) yield decodeRecord(records.message());
}

function decodeRecord<Value>(record: ProtobufReader): TableEdit<Value> {
  record.next();
  const { key, value } = JSON.parse(record.string()) as { key: string; value?: Value };
  return [key, value];
}
