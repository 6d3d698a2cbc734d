/**
 * The snapshots of one replicated state, in a stream of their own. A snapshot is one or more consecutive records. Each
 * has a line of JSON, which is a `Header` with the number of the `part`, and then its part of the bytes.
 *
 * A writer appends conditionally, and only if every intact snapshot before it covers fewer records. So whatever precedes
 * an intact snapshot may be deleted, however many instances write at once. A snapshot of records that the stream has lost
 * counts as not intact: it is never used, and nothing is deleted for it.
 */
import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { isLogboomError, LogboomError, type Reason } from '../../lib/base/errors.js';
import { stateSlotCount } from '../../lib/base/shards.js';
import type { StreamInfo, Streams } from '../admin/streams.js';
import type { Cluster } from '../admin/cluster.js';
import type { AppendBatchOptions, AppendBatchResult } from '../append/append.js';
import type { RecordInput } from '../append/batch-buffer.js';
import { checkPosition, readPage, readPages, type ReaderSetup } from '../read/reader.js';
import type { CallOptions } from '../routing/connection.js';
import type { LogRecord } from '../wire/records.js';

export interface StateParts {
  readonly reader: ReaderSetup;
  readonly streams: Streams;
  readonly cluster: Cluster;
  readonly append: (
    stream: string,
    records: readonly RecordInput[],
    options: AppendBatchOptions,
  ) => Promise<AppendBatchResult>;
  /** The automatic snapshots that are under way. The client waits for them before it closes. */
  readonly snapshotting: Set<Promise<void>>;
  readonly warn: (message: string) => void;
}

/** A state that has the records below `nextSeq` of the stream in this epoch. */
export interface Position {
  readonly epoch: number;
  readonly nextSeq: number;
  /** The page token of the position. Release 0.5.0 stored none. */
  readonly nextPage?: string | undefined;
}

export interface Snapshot extends Position {
  readonly bytes: Buffer;
  /** The position of its first record among the snapshots. */
  readonly storedAt: number;
  /** The page token after its last record. */
  readonly storedUpTo: string;
}

interface Header extends Position {
  readonly format: number;
  readonly parts: number;
  readonly sha256: string;
}

export interface SnapshotSearch {
  /** The stream of snapshots as it was searched, or undefined if it does not exist. */
  readonly stream: StreamInfo | undefined;
  readonly snapshot: Snapshot | undefined;
  /** The stream ends inside a snapshot, whose writer is at work or has died. */
  readonly endsUnfinished: boolean;
}

export interface WantedSnapshot {
  /** The search ends at the first snapshot of the caller's history that is not recent enough. */
  readonly isRecent: (position: Position) => boolean;
  /** Returns whether the position is in the history of the caller's stream, and not of another stream of that name. */
  readonly isInHistory: (position: Position) => boolean;
  /** Returns whether the record before the position is the one that its writer saw. This reads the stream there. */
  readonly isConfirmed: (position: Position, options: CallOptions) => Promise<boolean>;
}

const format = 1;
const partBytesMax = 1024 * 1024;
/** A record needs this much for its header line and its encoding. */
const headerBytesMax = 256;
const lossReasons: readonly Reason[] = ['STREAM_NOT_FOUND', 'STREAM_EPOCH_MISMATCH', 'SEQ_BEYOND_END'];

/**
 * The number in the name puts the snapshots into the hash slot of their stream, and so into its partition. A restore of
 * the cluster then takes both back to the same moment. Otherwise it could keep a trim and lose the snapshot for it.
 */
export function snapshotStreamOf(stream: string, name: string): string {
  const slot = crc32(stream) % stateSlotCount;
  for (let number = 0; ; number += 1) {
    const candidate = `${stream}.${name}.snapshots-${number}`;
    if (crc32(candidate) % stateSlotCount === slot) return candidate;
  }
}

/** @throws LogboomError INVALID_ARGUMENT if retention could delete what a new instance needs */
export function requireNoRetention({ name, retentionAgeMs, retentionBytes }: StreamInfo): void {
  if (retentionAgeMs === 0 && retentionBytes === 0) return;
  throw new LogboomError(
    'INVALID_ARGUMENT',
    `${name} has a retention, which would delete records that the state needs: set retentionAgeMs and retentionBytes to 0, and use the option trim`,
    { facts: { stream: name } },
  );
}

export class SnapshotStore {
  readonly name: string;
  readonly #parts: StateParts;

  constructor(parts: StateParts, name: string) {
    this.#parts = parts;
    this.name = name;
  }

  /** Finds and reads the newest intact snapshot, if it is a wanted one. */
  async newest(wanted: WantedSnapshot, options: CallOptions): Promise<SnapshotSearch> {
    for (;;) {
      const stream = await this.find(options);
      if (stream === undefined) return { stream, snapshot: undefined, endsUnfinished: false };
      try {
        return await this.#search(stream, wanted, options);
      } catch (error) {
        // Another instance has stored a newer snapshot, and deleted this one.
        if (!isLogboomError(error, 'RECORD_TRIMMED')) throw error;
      }
    }
  }

  find(options: CallOptions): Promise<StreamInfo | undefined> {
    return this.#parts.streams.get(this.name, options).catch((error: unknown) => {
      if (isLogboomError(error, 'STREAM_NOT_FOUND')) return undefined;
      throw error;
    });
  }

  async create(options: CallOptions): Promise<void> {
    const forEver = { retentionAgeMs: 0, retentionBytes: 0 };
    await this.#parts.streams.create(this.name, { ...options, ...forEver, ifNotExists: true });
  }

  /**
   * Appends a snapshot at the end that `stream` shows, and returns it as it was read back. Returns undefined if another
   * instance has got in between.
   */
  async write(stream: StreamInfo, at: Position, bytes: Buffer, options: CallOptions): Promise<Snapshot | undefined> {
    const { recordBytes } = await this.#parts.cluster.limits(options);
    const partBytes = Math.min(recordBytes, partBytesMax) - headerBytesMax;
    const parts = Math.max(1, Math.ceil(bytes.length / partBytes));
    const header: Header = { format, ...at, parts, sha256: digestOf(bytes) };
    try {
      for (let part = 0; part < parts; part += 1) {
        const line = Buffer.from(`${JSON.stringify({ ...header, part })}\n`);
        const value = Buffer.concat([line, bytes.subarray(part * partBytes, (part + 1) * partBytes)]);
        const conditions = { expectedEpoch: stream.epoch, expectedNextSeq: stream.nextSeq + part };
        await this.#parts.append(this.name, [value], { ...options, ...conditions });
      }
      const stored = await this.#read(stream, stream.nextSeq, header, options);
      if (stored !== undefined) return stored;
    } catch (error) {
      if (isLogboomError(error, 'SEQ_MISMATCH') || isLogboomError(error, 'RECORD_TRIMMED')) return undefined;
      throw error;
    }
    throw new LogboomError(
      'DATA_CORRUPT',
      `the snapshot in ${this.name} differs from what was written, so nothing was deleted: exempt that stream from masks and erasures`,
      { facts: { stream: this.name } },
    );
  }

  /** Returns false if a newer snapshot has replaced this one, or the stream has gone back and lost it. */
  async holds({ storedAt, storedUpTo }: Snapshot, options: CallOptions): Promise<boolean> {
    try {
      const page = await checkPosition(this.#parts.reader, this.name, { ...options, pageToken: storedUpTo });
      return page !== undefined && page.firstSeq <= storedAt;
    } catch (error) {
      if (isLogboomError(error) && lossReasons.includes(error.reason)) return false;
      throw error;
    }
  }

  async deleteOlder(stream: StreamInfo, { storedAt }: Snapshot, options: CallOptions): Promise<void> {
    if (storedAt <= stream.firstSeq) return;
    await this.#parts.streams.deleteBefore(this.name, storedAt, { ...options, expectedEpoch: stream.epoch });
  }

  async #search(stream: StreamInfo, wanted: WantedSnapshot, options: CallOptions): Promise<SnapshotSearch> {
    const source = { name: this.name, isTopic: false };
    let endsUnfinished = false;
    for (let seq = stream.nextSeq - 1; seq >= stream.firstSeq; seq -= 1) {
      const one = { ...options, fromSeq: seq, limit: 1, expectedEpoch: stream.epoch };
      const [record] = await readPage(this.#parts.reader, source, one);
      const header = record && this.#headerOf(record);
      if (header === undefined) continue;
      const isLastPart = header.part === header.parts - 1;
      if (seq === stream.nextSeq - 1) endsUnfinished = !isLastPart;
      seq -= header.part;
      if (!isLastPart || seq < stream.firstSeq || !wanted.isInHistory(header)) continue;
      // A snapshot that is not needed is not confirmed, so that a new one can replace it when its records are unreadable.
      if (!wanted.isRecent(header)) break;
      if (!(await wanted.isConfirmed(header, options))) continue;
      const snapshot = await this.#read(stream, seq, header, options);
      if (snapshot !== undefined) return { stream, snapshot, endsUnfinished };
    }
    return { stream, snapshot: undefined, endsUnfinished };
  }

  /** Returns undefined unless every part is as it was written. */
  async #read(stream: StreamInfo, from: number, header: Header, options: CallOptions): Promise<Snapshot | undefined> {
    const { epoch, nextSeq, nextPage, parts, sha256 } = header;
    const range = { ...options, fromSeq: from, limit: parts, expectedEpoch: stream.epoch };
    const pieces: Buffer[] = [];
    let storedUpTo = '';
    for await (const page of readPages(this.#parts.reader, { name: this.name, isTopic: false }, range)) {
      storedUpTo = page.nextPageToken;
      for (const record of page) {
        const stored = this.#headerOf(record);
        const expected = { ...header, part: pieces.length };
        if (JSON.stringify(stored) !== JSON.stringify(expected)) return undefined;
        pieces.push(record.value.subarray(record.value.indexOf('\n') + 1));
      }
    }
    const bytes = Buffer.concat(pieces);
    return digestOf(bytes) === sha256 ? { epoch, nextSeq, nextPage, bytes, storedAt: from, storedUpTo } : undefined;
  }

  /** Returns undefined for a record that was erased, or that is no part of a snapshot. */
  #headerOf({ value }: LogRecord): (Header & { readonly part: number }) | undefined {
    let header: (Header & { readonly part: number }) | null;
    try {
      header = JSON.parse(value.toString('utf8', 0, value.indexOf('\n'))) as typeof header;
    } catch {
      return undefined;
    }
    if (header === null) return undefined;
    // Passing over it would end with its deletion.
    if (header.format > format)
      throw new LogboomError('UNIMPLEMENTED', `a newer client has written the snapshots in ${this.name}: upgrade`);
    const numbers = [header.format, header.nextSeq, header.parts, header.part];
    return numbers.every((number) => Number.isSafeInteger(number) && number >= 0) ? header : undefined;
  }
}

const digestOf = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex');
