import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { isTransient } from '../common/errors.js';
import { pause, retryDelayMs } from '../common/retry.js';
import {
  checkPosition,
  continuing,
  fetchPage,
  pageRecordsMax,
  type ReaderSetup,
  type ReadPageOptions,
} from '../read/reader.js';
import { resuming } from '../read/resuming.js';
import { tailResponses } from '../read/tail.js';
import type { BatchSliceMessage } from '../../lib/proto/hot-messages.js';
import type { Lease } from './lease.js';

export interface ShardReaderParts {
  readonly setup: ReaderSetup;
  readonly group: string;
  /** The consumer's last lease that read each stream, keyed by stream name. */
  readonly lastRead: Map<string, Lease>;
  /** The size of a page, and of the queue below which the next one is added. */
  pageBytes(): number;
  /** Reports that the lease has something new in its queue, or is confirmed. */
  onQueued(): void;
  /** `error` is undefined when the shard responds. */
  onHealth(lease: Lease, error: Error | undefined): void;
}

/** The fields that a page and a message of a tail have in common. */
interface Portion {
  readonly batches: readonly BatchSliceMessage[];
  readonly recordCount: number;
  readonly nextPageToken: string;
  readonly streamEpoch: number;
}

/**
 * Fills the queue of a lease until the lease stops. A backlog is read page by page, and only the end of the shard is tailed: a
 * tail that nobody takes from would fill megabytes of the connection's buffers, for each shard.
 */
export class ShardReader {
  readonly #parts: ShardReaderParts;
  readonly #lease: Lease;
  /** The first seq that is not queued yet. */
  #nextSeq: number;
  /** Where the consumer's last lease of the shard had got to, until that is checked. */
  #earlierToken: string | undefined;
  #failures = 0;

  constructor(parts: ShardReaderParts, lease: Lease) {
    this.#parts = parts;
    this.#lease = lease;
    this.#nextSeq = lease.deliveredSeq;
    // The checkpoint goes back with the server, so a new lease would hide the loss of records that the consumer has seen.
    const earlier = parts.lastRead.get(lease.stream);
    lease.streamEpoch = earlier?.streamEpoch ?? lease.streamEpoch;
    // Records that other members have read past since may be out of reach, and must not hold this one up.
    if (earlier !== undefined && lease.deliveredSeq <= earlier.deliveredSeq) this.#earlierToken = earlier.pageToken;
  }

  /** Never rejects: an error is queued behind the records before it. */
  async run(): Promise<void> {
    const lease = this.#lease;
    try {
      while (lease.state === 'owned') await this.#read().catch((error: unknown) => this.#recover(error));
    } catch (error) {
      lease.pushNotice(error as Error);
      this.#parts.onQueued();
    }
    this.#parts.onHealth(lease, undefined);
  }

  /** Reads one page; at the end of the shard it then tails until the queue is full. */
  async #read(): Promise<void> {
    const lease = this.#lease;
    const { signal, stream } = lease;
    const { setup } = this.#parts;
    const source = { name: stream, isTopic: false };
    const maxBytes = this.#parts.pageBytes();
    const position = (): ReadPageOptions => ({
      ...continuing(this.#nextSeq, lease.pageToken),
      expectedEpoch: lease.streamEpoch,
    });
    if (this.#earlierToken !== undefined) await checkPosition(setup, stream, { pageToken: this.#earlierToken, signal });
    this.#earlierToken = undefined;
    await lease.drainedBelow(maxBytes);
    const page = await fetchPage(setup, source, {
      ...position(),
      limit: pageRecordsMax,
      maxBytes,
      signal,
    });
    this.#queue(page);
    if (this.#nextSeq < page.nextSeq || lease.queuedBytes >= maxBytes) return;
    // A lost connection ends the tail, and a read finds out when the shard is back.
    const responses = resuming(setup.connection, stream, { signal, resumeForMs: -1 }, (route) =>
      tailResponses(setup, source, position(), { maxBytes, signal }, route),
    );
    for await (const response of responses) {
      this.#queue(response);
      if (lease.queuedBytes >= maxBytes) return;
    }
  }

  #queue({ batches, recordCount, nextPageToken, streamEpoch }: Portion): void {
    const lease = this.#lease;
    for (const slice of batches) lease.pushSlice(slice);
    this.#nextSeq += recordCount;
    lease.pageToken = nextPageToken;
    lease.streamEpoch = streamEpoch;
    lease.isConfirmed = true;
    this.#parts.lastRead.set(lease.stream, lease);
    this.#failures = 0;
    this.#parts.onHealth(lease, undefined);
    this.#parts.onQueued();
  }

  /** @throws the error if the reader cannot continue after it */
  async #recover(error: unknown): Promise<void> {
    const lease = this.#lease;
    if (lease.state !== 'owned') return;
    if (isLogboomError(error, 'RECORD_TRIMMED')) return this.#skipTrimmed(error);
    if (isLogboomError(error, 'STREAM_EPOCH_MISMATCH')) return this.#followRestore(error);
    if (!isTransient(error)) throw error;
    const { clock, options } = this.#parts.setup.connection;
    // One failure is the ordinary end of a tail whose node stops.
    if (++this.#failures > 1) this.#parts.onHealth(lease, error as Error);
    await pause(clock, retryDelayMs(options.retry, this.#failures, error, options.random), lease.signal);
  }

  #skipTrimmed(error: LogboomError): void {
    const { topic, shard } = this.#lease;
    const nextSeq = Number(error.facts['first_seq']);
    if (!(nextSeq > this.#nextSeq)) throw error;
    this.#lease.pushNotice({ topic, shard, firstSeq: this.#nextSeq, nextSeq });
    this.#nextSeq = nextSeq;
    this.#lease.pageToken = undefined;
    this.#parts.onQueued();
  }

  /** As with a page token, a position stays valid if the restore kept every record before it. */
  #followRestore(error: LogboomError): void {
    const { topic, shard } = this.#lease;
    const { group, lastRead } = this.#parts;
    const earlier = this.#lease.isConfirmed ? undefined : lastRead.get(this.#lease.stream);
    const seq = earlier?.deliveredSeq ?? this.#nextSeq;
    if (seq <= Number(error.facts['fork_seq'])) {
      this.#lease.streamEpoch = Number(error.facts['stream_epoch']);
      this.#earlierToken = undefined;
      return;
    }
    const message = `${error.message} This member of group ${group} was at seq ${seq}; a new member continues with the records that exist now.`;
    throw new LogboomError(error.reason, message, { facts: { ...error.facts, group, topic, shard }, cause: error });
  }
}
