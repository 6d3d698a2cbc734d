/** Cuts the bytes of a connection into frames, within the node's budget of memory. */
import { linkAbort } from '../../../../lib/async/abort.js';
import { Semaphore } from '../../../../lib/async/semaphore.js';
import { LogboomError } from '../../../../lib/base/errors.js';
import { GrowingMemory, type GrowingMemoryParts } from '../../common/growing-memory.js';
import { StallWatch } from '../../common/stall-watch.js';
import { malformed } from '../wire/bytes.js';
import type { TcpConnection } from '../../common/tcp-server.js';
import type { KafkaParts } from '../wire/handler.js';

export interface FrameHead {
  /** The size of the frame, without its four-byte length prefix. */
  readonly size: number;
  /** Only a Produce may be large, and must be finished after its client has left. */
  readonly isProduce: boolean;
}

export interface KafkaFrame {
  /** The bytes have an ArrayBuffer of their own. */
  readonly bytes: Buffer;
  readonly release: () => void;
}

const produceKey = 0;
/** The head is the size and the API key. No request, and no message of SASL/PLAIN, is shorter. */
const headBytes = 6;
const unauthenticatedBytesMax = 16 * 1024;
/** The size limit of a request without records. The largest such requests carry the assignments of a group. */
const controlBytesMax = 8 * 2 ** 20;
/**
 * Requests up to this size, other than Produce, need no reservation, so heartbeats and fetches do not wait for memory.
 * A connection buffers about as much anyway.
 */
const unreservedBytes = 64 * 1024;
/** Memory is reserved at most this far ahead of the bytes, so that a client that stalls keeps little from the others. */
const reserveStepBytes = 2 ** 20;

export class KafkaFrameReader {
  readonly #parts: KafkaParts;
  readonly #connection: TcpConnection;
  readonly #memory: RequestMemory;
  #unread: Buffer = Buffer.alloc(0);

  constructor(parts: KafkaParts, connection: TcpConnection, memory: RequestMemory) {
    this.#parts = parts;
    this.#connection = connection;
    this.#memory = memory;
  }

  /**
   * Returns undefined at the end of the stream. A client has `ingest.receiveTimeoutMs` for each request. Until it is
   * admitted, that limit applies to all its requests together.
   *
   * @throws LogboomError DEADLINE_EXCEEDED, INVALID_ARGUMENT
   */
  async head(isAdmitted: boolean): Promise<FrameHead | undefined> {
    if (isAdmitted) this.#connection.restartTimeout();
    while (this.#unread.length < headBytes) {
      const chunk = await this.#connection.read(!isAdmitted || this.#unread.length > 0);
      if (chunk === undefined) return undefined;
      this.#unread = this.#unread.length === 0 ? chunk : Buffer.concat([this.#unread, chunk]);
    }
    return { size: this.#unread.readUInt32BE(0), isProduce: this.#unread.readInt16BE(4) === produceKey };
  }

  /**
   * Reads the frame that `head` has found. Returns undefined if the stream ends within it.
   *
   * @throws LogboomError REQUEST_TOO_LARGE, INVALID_ARGUMENT, DEADLINE_EXCEEDED, QUEUE_FULL, SHUTTING_DOWN
   */
  async frame(head: FrameHead, isAdmitted: boolean): Promise<KafkaFrame | undefined> {
    this.#checkSize(head, isAdmitted);
    this.#unread = this.#unread.subarray(4);
    const pool = head.isProduce ? this.#memory.produce : this.#memory.other;
    const isReserved = isAdmitted && (head.isProduce || head.size > unreservedBytes);
    const memory = isReserved ? new GrowingMemory(pool) : undefined;
    const release = (): void => memory?.release();
    let bytes: Buffer | undefined;
    try {
      bytes = await this.#read(head.size, pool, memory);
      return bytes && { bytes, release };
    } finally {
      if (bytes === undefined) release();
    }
  }

  async #read(
    size: number,
    { sink, clock }: MemoryPool,
    memory: GrowingMemory | undefined,
  ): Promise<Buffer | undefined> {
    let stall: LogboomError | undefined;
    const isMemoryAwaited = (): boolean => sink.isMemoryAwaited;
    const stallWatch = new StallWatch({ clock, isMemoryAwaited }, (error) => {
      stall = error;
      this.#connection.stopReading(0, 0);
    });
    // Pages that nothing was written to take no memory.
    const bytes = Buffer.allocUnsafeSlow(size);
    try {
      for (let length = 0, reserved = 0; ;) {
        const taken = Math.min(this.#unread.length, size - length);
        if (memory !== undefined && length + taken > reserved) {
          const wanted = Math.min(size, length + taken + reserveStepBytes);
          stallWatch.stop();
          await memory.reserve(wanted - reserved);
          reserved = wanted;
          if (length + taken < size) stallWatch.start();
        }
        length += this.#unread.copy(bytes, length, 0, taken);
        this.#unread = this.#unread.subarray(taken);
        if (length === size) return bytes;
        const chunk = await this.#connection.read(true);
        if (stall !== undefined) throw stall;
        if (chunk === undefined) return undefined;
        stallWatch.count(chunk.length);
        this.#unread = chunk;
      }
    } finally {
      stallWatch.stop();
    }
  }

  #checkSize({ size, isProduce }: FrameHead, isAdmitted: boolean): void {
    const { bodyBytes } = this.#parts.sink.limits;
    const [max, limit] = !isAdmitted
      ? [unauthenticatedBytesMax, 'the limit before SASL authentication']
      : isProduce
        ? [bodyBytes, 'ingest.bodyBytes']
        : [controlBytesMax, 'the limit of a request without records'];
    if (size <= max) return;
    if (/^(GET|PUT|PRI|POST|HEAD) /.test(this.#unread.toString('latin1', 0, headBytes))) {
      throw malformed('the client speaks HTTP or gRPC, and this port is for Kafka clients');
    }
    throw new LogboomError('REQUEST_TOO_LARGE', `a request has ${size} bytes, and ${limit} is ${max}`);
  }
}

interface MemoryPool extends GrowingMemoryParts {
  readonly sink: GrowingMemoryParts['sink'] & { readonly isMemoryAwaited: boolean };
}

/** The memory of the requests of all connections, from their first byte until they are served. */
export interface RequestMemory {
  /** Produce requests use `ingest.inFlightBytes`, which all senders share. */
  readonly produce: MemoryPool;
  /**
   * Other requests have their own pool. Fetches and joins wait for as long as their clients like, and need no
   * permission to write, so they must not block senders.
   */
  readonly other: MemoryPool;
}

const otherBytesMax = 32 * 2 ** 20;

export function requestMemory({ sink, configuration, environment: { clock } }: KafkaParts): RequestMemory {
  const budget = new Semaphore(otherBytesMax);
  const own = {
    async reserve(bytes: number, signal?: AbortSignal): Promise<() => void> {
      const over = new AbortController();
      const unlink = linkAbort(over, signal);
      const timer = clock.setTimer(configuration.ingest.waitMs, () => over.abort(noMemory()));
      try {
        return await budget.acquire(bytes, over.signal);
      } finally {
        timer.cancel();
        unlink();
      }
    },
    get isMemoryAwaited(): boolean {
      return budget.isAwaited;
    },
  };
  return {
    produce: { sink, clock, overdraft: new Semaphore(1) },
    other: { sink: own, clock, overdraft: new Semaphore(1) },
  };
}

function noMemory(): LogboomError {
  const message = `large requests without records hold all of their ${otherBytesMax} bytes; send again, or ask for less at a time`;
  return new LogboomError('QUEUE_FULL', message);
}
