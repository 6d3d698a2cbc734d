/**
 * A small map from text to JSON values, stored as the records of a system stream and cached where that stream is led.
 *
 * A record is `{"key":K,"value":V}`, or `{"key":K}` for a removal. A change is one batch, appended only if the stream still ends
 * where the state that it was planned on ends. So changes are atomic and serial, whoever believes that they lead.
 */
import { isLogboomError, LogboomError } from '../../base/errors.js';
import { requireFeatureLevel, secondFeatureLevel } from '../../base/feature-level.js';
import { Codec } from '../../base/ports/compressor.js';
import type { Environment } from '../../base/ports/environment.js';
import { nextIdentity } from '../../base/ports/random.js';
import { ProtobufReader, ProtobufWriter } from '../../base/protobuf.js';
import type { SystemStream } from '../../base/shards.js';
import type { StreamsReplica } from '../../cluster/common/partitions.js';
import { appendCommand, encodeCommand, expectResult, PageReader } from '../../streams/index.js';
import type { StreamsCommand, StreamsLimits, StreamsResult, StreamView } from '../../streams/index.js';
import type { AppendAdmission } from '../common/admission.js';
import { Budget } from '../common/budget.js';
import type { Router } from '../common/routing.js';

export interface SystemTableParts {
  readonly environment: Environment;
  readonly router: Router;
  readonly admission: AppendAdmission;
  readonly limits: StreamsLimits;
  readonly featureLevel: () => number;
}

/** The table after a whole number of changes. It is never modified. */
export interface TableState<Value> {
  /** Of the stream; 0 while there is none. A restore gives another. */
  readonly epoch: number;
  /** Grows with every change. */
  readonly revision: number;
  readonly entries: ReadonlyMap<string, Value>;
}

/** Undefined removes the key. */
export type Edits<Value> = ReadonlyMap<string, Value | undefined>;

/** Read or rewritten at a time, so that no turn of the event loop is long. It fits a log entry whatever limits.batchBytes is. */
const chunkBytes = 60 * 1024;
/** The stream is compacted when it has more than twice as many records as the table has entries, and these. */
const spareRecords = 100;

const empty: TableState<never> = { epoch: 0, revision: 0, entries: new Map<string, never>() };

export class SystemTable<Value> {
  readonly #name: SystemStream;
  readonly #parts: SystemTableParts;
  readonly #turns = new Budget(1, { max: 100, setting: 'a fixed limit', what: 'changes' });
  #cached: TableState<Value> = empty;
  #loading: Promise<void> | undefined;

  constructor(name: SystemStream, parts: SystemTableParts) {
    this.#name = name;
    this.#parts = parts;
  }

  get replica(): StreamsReplica {
    const { router } = this.#parts;
    return router.replica(router.partitionOf(this.#name));
  }

  /** With every change that was acknowledged before the call. @throws LogboomError NOT_LEADER and others of a replica */
  async read(signal?: AbortSignal): Promise<TableState<Value>> {
    await this.replica.awaitLinearizable(signal);
    const stream = this.#stream();
    if (stream === undefined) return empty;
    while (this.#cached.epoch !== stream.epoch || this.#cached.revision < stream.nextSeq) {
      this.#loading ??= this.#load().finally(() => (this.#loading = undefined));
      await this.#loading;
    }
    return this.#cached;
  }

  /**
   * Stores what `plan` makes of the newest state. `plan` is called again if another change comes between.
   *
   * @throws LogboomError of `plan`; FEATURE_LEVEL_UNSUPPORTED, BATCH_TOO_LARGE, and as an append
   */
  async change<Result>(
    signal: AbortSignal,
    plan: (state: TableState<Value>) => { readonly edits: Edits<Value>; readonly result: Result },
  ): Promise<Result> {
    const release = await this.#turns.acquire(1, signal);
    try {
      for (;;) {
        const state = await this.read(signal);
        const { edits, result } = plan(state);
        if (edits.size === 0) return result;
        this.#parts.admission.assertDiskHasRoom();
        try {
          const stream = this.#stream() ?? (await this.#create());
          const isWasteful = stream.nextSeq - stream.firstSeq > 2 * state.entries.size + spareRecords;
          if (isWasteful) {
            await this.#compact(stream, state);
            continue;
          }
          await this.#append(stream, state.revision, [...edits].map(encodeRecord));
          return result;
        } catch (error) {
          if (!isLogboomError(error, 'SEQ_MISMATCH')) throw error;
        }
      }
    } finally {
      release();
    }
  }

  #stream(): StreamView | undefined {
    return this.replica.machine.streamByName(this.#name);
  }

  async #load(): Promise<void> {
    const { replica } = this;
    const stream = this.#stream();
    if (stream === undefined) throw new LogboomError('NOT_LEADER', `the replica of ${this.#name} is being rebuilt`);
    const isBase = this.#cached.epoch === stream.epoch && this.#cached.revision >= stream.firstSeq;
    const entries = new Map(isBase ? this.#cached.entries : []);
    let seq = isBase ? this.#cached.revision : stream.firstSeq;
    const pages = new PageReader({ ...this.#parts.environment, machine: replica.machine });
    try {
      // A page may end inside a batch; the stream never does.
      for (let isAtEnd = false; !isAtEnd;) {
        const request = { start: { type: 'seq', seq }, direction: 'forward', maxBytes: chunkBytes } as const;
        const page = await pages.readPage(replica.reader, this.#name, request);
        for (const { payload } of page.slices) applyRecords(payload, entries);
        seq += page.recordCount;
        isAtEnd = page.end === 'stream';
      }
    } catch (error) {
      // Another leader has compacted meanwhile. The next load begins at the new first record.
      if (isLogboomError(error, 'RECORD_TRIMMED')) return;
      throw error;
    }
    this.#cached = { epoch: stream.epoch, revision: seq, entries };
  }

  /** Appends all entries again, and only then drops what is before them: to stop at any step changes nothing. */
  async #compact(stream: StreamView, { revision, entries }: TableState<Value>): Promise<void> {
    let seq = revision;
    let chunk: Uint8Array[] = [];
    let bytes = 0;
    const flush = async (): Promise<void> => {
      if (chunk.length > 0) await this.#append(stream, seq, chunk);
      [seq, chunk, bytes] = [seq + chunk.length, [], 0];
    };
    for (const entry of entries) {
      const record = encodeRecord(entry);
      if (bytes + record.length > chunkBytes) await flush();
      chunk.push(record);
      bytes += record.length;
    }
    await flush();
    expectResult(
      await this.#propose({ type: 'set-first-seq', streamId: stream.id, firstSeq: revision }),
      'first-seq-set',
    );
  }

  async #create(): Promise<StreamView> {
    const result = await this.#propose({
      type: 'create-stream',
      name: this.#name,
      epoch: nextIdentity(this.#parts.environment.random),
      config: { retentionAgeMs: 0, retentionBytes: 0, indexDisabled: true },
      fencingToken: '',
      ifNotExists: true,
      streamsMax: Number.MAX_SAFE_INTEGER,
    });
    return expectResult(result, 'stream-created').stream;
  }

  async #append(stream: StreamView, expectedNextSeq: number, records: readonly Uint8Array[]): Promise<void> {
    const { environment, limits } = this.#parts;
    const payload = Buffer.concat(records);
    if (payload.length > Math.max(chunkBytes, limits.batchBytesMax)) {
      const message = `the change takes ${payload.length} bytes, more than limits.batchBytes allows; split it`;
      throw new LogboomError('BATCH_TOO_LARGE', message, { facts: { bytes: payload.length } });
    }
    const batch = {
      codec: Codec.none,
      recordCount: records.length,
      uncompressedBytes: payload.length,
      contentCrc: environment.crc32(payload),
      payload,
    };
    expectResult(await this.#propose(appendCommand(stream, batch, { expectedNextSeq }, limits)), 'appended');
  }

  async #propose(command: StreamsCommand): Promise<StreamsResult> {
    const featureLevel = this.#parts.featureLevel();
    requireFeatureLevel(`the system stream ${this.#name}`, secondFeatureLevel, featureLevel);
    const stamp = { timeMs: Math.floor(this.#parts.environment.clock.wallMs()), featureLevel };
    return (await this.replica.propose(encodeCommand(command, stamp))).result;
  }
}

/** A RecordSet of one Record, which has only a value. Joined, they are a RecordSet of several. */
function encodeRecord([key, value]: readonly [string, unknown]): Uint8Array {
  return new ProtobufWriter().message(1, new ProtobufWriter().string(1, JSON.stringify({ key, value }))).finish();
}

function applyRecords<Value>(recordSet: Uint8Array, entries: Map<string, Value>): void {
  for (const records = new ProtobufReader(recordSet); records.next();) {
    const record = records.message();
    record.next();
    const { key, value } = JSON.parse(record.string()) as { key: string; value?: Value };
    if (value === undefined) entries.delete(key);
    else entries.set(key, value);
  }
}
