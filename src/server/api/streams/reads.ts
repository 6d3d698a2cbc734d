/** Serves Read, GetContext and ReadCheckpoint: one page each, from the applied state. */
import { LogboomError } from '../../../lib/base/errors.js';
import { completeCopy } from '../../../lib/base/shards.js';
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import type { Init } from '../../../lib/proto/codec.js';
import { Lanes } from '../../../lib/async/lanes.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { ReadCheckpointRequest, ReadCheckpointResponse } from '../../../lib/proto/generated/logboom/v1/streams.js';
import {
  awayMarkOf,
  checkpointPageBytesMax,
  historyReader,
  refusesRemote,
  RemoteNeeded,
  type HistoryReader,
  type RemoteGate,
  PageReader,
  readCheckpointPage,
  readLimits,
  requireEpoch,
  requireStream,
} from '../../../core/streams/index.js';
import { decodeGetContextRequest, decodeReadRequest } from '../wire/requests.js';
import { encodeGetContextResponse, encodeReadResponse } from '../wire/responses.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Counter } from '../../../lib/base/ports/metrics.js';
import type { PageSlice } from '../../../core/streams/index.js';
import type { MinLsn } from '../wire/read-bound.js';
import type { ReadBounds } from './read-bounds.js';
import type { Router } from '../common/routing.js';
import type { CallContext } from '../common/context.js';
import { orAborted } from '../../../lib/async/abort.js';
import type { StreamsReplica } from '../../cluster/index.js';

export interface ReaderParts {
  readonly environment: Environment;
  readonly router: Router;
  readonly budget: Semaphore;
  /** The budget for pages with records that only the repository has. */
  readonly remoteBudget: Semaphore;
  readonly bounds: ReadBounds;
  /** The maximum number of records in a page, which is at most the API's limit. */
  readonly pageRecordsMax: number;
  /** The maximum size of a record. A page always has space for one. */
  readonly recordBytesMax: number;
}

export interface PageSize {
  readonly records: number;
  /** Only payloads count. */
  readonly bytes: number;
}

export function sizeOf(slices: readonly PageSlice[]): PageSize {
  let records = 0;
  let bytes = 0;
  for (const slice of slices) {
    records += slice.windowCount;
    bytes += slice.payload.length;
  }
  return { records, bytes };
}

/** A page that waits for the repository has permits and memory of its own, so that it delays no local one. */
export interface ReadLane {
  readonly isRemote: boolean;
  readonly gate?: RemoteGate;
}

const lanes = { local: { isRemote: false, gate: refusesRemote }, remote: { isRemote: true } } as const;

/** Whether a page needs the repository shows only when it is read. */
export async function inItsLane<Message>(read: (lane: ReadLane) => Promise<Message>): Promise<Message> {
  try {
    return await read(lanes.local);
  } catch (error) {
    if (!(error instanceof RemoteNeeded)) throw error;
    return read(lanes.remote);
  }
}

/** Loads the pages of a node. It has one reader per replica, and the counters that reads and tails share. */
export class Pages {
  readonly #environment: Environment;
  /** The map is weak, so that a replica that was removed can be freed, with its table of streams. */
  readonly #readers = new WeakMap<StreamsReplica, PageReader>();
  readonly #records: Counter;
  readonly #bytes: Counter;
  readonly #loads: Semaphore;
  readonly #remoteLoads: Semaphore;

  /** @param loadsMax the number of pages that are read from stores at a time */
  constructor(environment: Environment, loadsMax: number) {
    // The queue needs no limit, because each waiter has a share of the read budget or is a tail, and both are limited.
    this.#loads = new Semaphore(loadsMax);
    this.#remoteLoads = new Semaphore(Math.ceil(loadsMax / 2));
    this.#environment = environment;
    const { metrics } = environment;
    this.#records = metrics.counter('logboom_read_records_total', 'Records sent to readers.');
    this.#bytes = metrics.counter('logboom_read_bytes_total', 'Payload bytes sent to readers, as stored.');
  }

  /**
   * Runs `load` under a permit. However small a page is, it holds whole stored batches until it is encoded, so `load`
   * must return the encoded message and keep no page. It must not wait for a client, because there are few permits.
   */
  async load<Message>({ isRemote }: ReadLane, signal: AbortSignal, load: () => Promise<Message>): Promise<Message> {
    const release = await (isRemote ? this.#remoteLoads : this.#loads).acquire(1, signal);
    try {
      return await load();
    } finally {
      release();
    }
  }

  readerOf(replica: StreamsReplica): PageReader {
    let reader = this.#readers.get(replica);
    if (!reader) {
      const { compressor, crc32 } = this.#environment;
      reader = new PageReader({ machine: replica.machine, compressor, crc32 });
      this.#readers.set(replica, reader);
    }
    return reader;
  }

  count(replica: StreamsReplica, { records, bytes }: PageSize): void {
    this.#records.add(records);
    this.#bytes.add(bytes);
    replica.served(bytes);
  }
}

/**
 * Returns a page's share of the read budget. The reader refuses a size that is out of range.
 *
 * @param recordBytesMax the minimum share, because a page holds at least one record
 */
export function pageShareBytes(maxBytes: number | undefined, recordBytesMax: number): number {
  return Math.min(Math.max(maxBytes ?? readLimits.bytesDefault, recordBytesMax), readLimits.bytesMax);
}

/**
 * Returns whether sealed batches are worth compressing for this reader. A reader in this node decompresses them at
 * once. But a batch that is larger than its page would be cut on the main thread, and a page of a stated size would
 * hold far fewer records than before sealing.
 */
export function wantsCompact(
  request: { acceptCodecs: readonly number[]; wholeBatches?: boolean | undefined; maxBytes: number | undefined },
  { isLocal }: Pick<CallContext, 'isLocal'>,
): boolean {
  if (request.acceptCodecs.every((codec) => codec === Codec.none)) return false;
  const fitsPage = request.wholeBatches === true || request.maxBytes === undefined;
  return !(isLocal === true && fitsPage);
}

interface Bounded {
  readonly stream: string;
  readonly minLsn: MinLsn;
  readonly maxBytes: number | undefined;
}

/** A whole batch exceeds the page's share of the budget. The page is read again, so that it holds no memory while it waits for more. */
class ShareTooSmall extends Error {
  readonly bytes: number;

  constructor(bytes: number) {
    super(`the page has ${bytes} bytes`);
    this.bytes = bytes;
  }
}

export class Reads {
  readonly #parts: ReaderParts;
  readonly #pages: Pages;
  readonly #forwarded: Lanes;

  constructor(parts: ReaderParts, pages: Pages) {
    this.#forwarded = new Lanes(parts.environment.clock, parts.budget, parts.remoteBudget);
    this.#parts = parts;
    this.#pages = pages;
  }

  async read(bytes: Buffer, context: CallContext): Promise<Buffer> {
    const request = decodeReadRequest(bytes);
    const { limit = readLimits.recordsDefault } = request;
    const { pageRecordsMax, recordBytesMax } = this.#parts;
    const replica = await this.#replicaFor(request, context);
    const wanted = {
      ...request,
      // A limit beyond the API's range is passed on to be refused. A limit beyond this node's setting only results in
      // more pages.
      limit: limit > readLimits.recordsMax ? limit : Math.min(limit, pageRecordsMax),
      mayLag: request.minLsn !== undefined,
    };
    const isCompact = wantsCompact(request, context);
    const answer = (maxBytes: number | undefined, bytesMax: number): Promise<Buffer> =>
      this.#answer(replica, { ...request, maxBytes, isCompact }, context, async (history, appliedLsn) => {
        const page = await this.#pages.readerOf(replica).readPage(history, request.stream, wanted);
        const size = sizeOf(page.slices);
        if (size.bytes > bytesMax) throw new ShareTooSmall(size.bytes);
        this.#pages.count(replica, size);
        return encodeReadResponse(page, appliedLsn);
      });
    const { maxBytes, wholeBatches } = request;
    try {
      return await answer(maxBytes, wholeBatches ? pageShareBytes(maxBytes, recordBytesMax) : Infinity);
    } catch (error) {
      if (!(error instanceof ShareTooSmall)) throw error;
      return answer(error.bytes, Infinity);
    }
  }

  async getContext(bytes: Buffer, context: CallContext): Promise<Buffer> {
    const request = decodeGetContextRequest(bytes);
    const replica = await this.#replicaFor(request, context);
    return this.#answer(
      replica,
      { ...request, isCompact: wantsCompact(request, context) },
      context,
      async (history, appliedLsn) => {
        const page = await this.#pages.readerOf(replica).getContext(history, request.stream, request);
        this.#pages.count(replica, sizeOf(page.slices));
        return encodeGetContextResponse(page, appliedLsn);
      },
    );
  }

  async readCheckpoint(request: ReadCheckpointRequest, context: CallContext): Promise<Init<ReadCheckpointResponse>> {
    const replica = this.#parts.router.replicaOfStream(request.stream);
    await replica.awaitLinearizable(context.signal);
    return this.#withBudget(lanes.local, checkpointPageBytesMax, context, async () => {
      const stream = requireStream(replica.machine, request.stream);
      requireEpoch(stream, request.expectedEpoch);
      // An agent of an earlier release would resume from a checkpoint that is outdated or incomplete.
      const away = request.evenIfAway ? undefined : awayMarkOf(replica.reader, stream, request.producerId);
      if (away !== undefined && away !== completeCopy) {
        const message =
          `Producer ${JSON.stringify(request.producerId)} has moved to another shard of this topic. If this error persists, its agent ` +
          'was downgraded during the move: upgrade the agent, which then finishes the move.';
        throw new LogboomError('PRODUCER_FENCED', message);
      }
      if (away === completeCopy) {
        const message =
          'an agent was downgraded while it moved to another shard; upgrade it before the topic grows again, or it may repeat lines';
        this.#parts.environment.logger.warn(message, { stream: request.stream, producerId: request.producerId });
      }
      const page = await readCheckpointPage(replica.reader, stream, request.producerId, request.pageToken);
      if (page === undefined) return { streamEpoch: stream.epoch };
      const { next, ...rest } = page;
      const entries = page.entries.map(({ key, value }) => ({ key, value: asBuffer(value) }));
      return { ...rest, entries, nextPageToken: next && asBuffer(next), known: true, streamEpoch: stream.epoch };
    });
  }

  /** Counts a page that another node reads against the budgets here, until it has left this node. */
  async holdForwarded(
    maxBytes: number | undefined,
    { signal, onFinished }: CallContext,
    send: (signal: AbortSignal) => Promise<Buffer>,
    isRemote = false,
  ): Promise<Buffer> {
    const bytes = pageShareBytes(maxBytes, this.#parts.recordBytesMax);
    const { result, release } = await this.#forwarded.run(bytes, signal, send, isRemote);
    onFinished(release);
    return result;
  }

  /** Returns the stream's replica once it satisfies the read's bound. */
  async #replicaFor({ stream, minLsn }: Bounded, context: CallContext): Promise<StreamsReplica> {
    const { router, bounds } = this.#parts;
    const replica = router.replicaOfStream(stream);
    await bounds.reached(replica, minLsn, context);
    // The check comes before the budget, so that a read of a missing stream does not wait for other readers' pages.
    await bounds.readConfirmingAbsence(replica, minLsn, context, () => requireStream(replica.machine, stream));
    return replica;
  }

  /** @param read gets an LSN that is applied before it begins, so its result is at least as new */
  #answer(
    replica: StreamsReplica,
    { minLsn, maxBytes, isCompact }: Bounded & { readonly isCompact: boolean },
    context: CallContext,
    read: (history: HistoryReader, appliedLsn: number) => Promise<Buffer>,
  ): Promise<Buffer> {
    // The budget is taken inside the retry, so a failed read holds no share while the replica is being confirmed.
    return this.#parts.bounds.readConfirmingAbsence(replica, minLsn, context, () =>
      inItsLane((lane) =>
        this.#withBudget(lane, maxBytes, context, () =>
          read(historyReader(replica, { signal: context.signal, isCompact, gate: lane.gate }), replica.lsns.applied),
        ),
      ),
    );
  }

  /** The page counts until it has left the node, not only until it was read: clients may be slow. */
  async #withBudget<Page>(
    lane: ReadLane,
    maxBytes: number | undefined,
    { signal, onFinished }: CallContext,
    read: () => Promise<Page>,
  ): Promise<Page> {
    const { budget, remoteBudget, recordBytesMax } = this.#parts;
    const release = await (lane.isRemote ? remoteBudget : budget).acquire(
      pageShareBytes(maxBytes, recordBytesMax),
      signal,
    );
    const page = this.#pages.load(lane, signal, read);
    page.then(() => onFinished(release), release);
    return orAborted(page, signal);
  }
}
