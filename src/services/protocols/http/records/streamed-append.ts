/** Stores a body while it arrives, one piece after another. The socket is not read while a piece is being stored. */
import { linkAbort, orAborted } from '../../../../lib/async/abort.js';
import { Semaphore } from '../../../../lib/async/semaphore.js';
import { isLogboomError, LogboomError } from '../../../../lib/base/errors.js';
import type { Timer } from '../../../../lib/base/ports/clock.js';
import { compressionOf, decompressed, headBytes } from '../../../../lib/content/compression.js';
import { ContentError } from '../../../../lib/content/content-error.js';
import { problemsMax, type Mark, type RecordProblem } from '../../../ingest/record-writer.js';
import type { IngestRequest } from '../../../ingest/sink.js';
import { GrowingMemory } from '../../common/growing-memory.js';
import type { ListenerParts } from '../../common/listener.js';
import { StallWatch } from '../../common/stall-watch.js';
import { unreservedBytes } from '../server/body.js';
import type { Exchange } from '../server/exchange.js';
import { jsonFormat, utf8Converter } from './json-format.js';
import type { JsonOptions } from './json-records.js';
import { encodingOfBody, type BodyPiece, type BodyProgress, type TextReport } from './text-body.js';

export type HttpAppendRequest = Omit<IngestRequest<JsonOptions, TextReport>, 'body'>;

export interface HttpAppendTotals {
  accepted: number;
  rejected: number;
  marked: number;
  problems: readonly RecordProblem[];
  marks: readonly Mark[];
  hints: readonly string[];
}

/** The semaphores that all streamed requests of a listener share. */
export interface StreamSlots {
  readonly requests: Semaphore;
  readonly decompressors: Semaphore;
  /** A stream that a rate limit slows moves to one of these slots, because it would keep other topics out for long. */
  readonly slowedDecompressors: Semaphore;
  /** Each stream also has a slot of its limited token, or else of its topic, so that one limit cannot fill both kinds. */
  readonly decompressorsByLimit: Map<string, Semaphore>;
  readonly overdraft: Semaphore;
}

const pieceBytes = 2 ** 20;
/** A line waits this long for others, so that a chatty program does not make a batch of each. */
const lingerMs = 100;
/** Decompressors are limited, because their memory is outside the budget. */
const decompressorsMax = 8;
const slowedDecompressorsMax = 3 * decompressorsMax;

/** Streamed requests may stay open indefinitely, so they get only half of the connections. */
export function streamSlots(connectionsMax: number): StreamSlots {
  return {
    requests: new Semaphore(Math.ceil(connectionsMax / 2)),
    decompressors: new Semaphore(decompressorsMax),
    slowedDecompressors: new Semaphore(slowedDecompressorsMax),
    decompressorsByLimit: new Map(),
    overdraft: new Semaphore(1),
  };
}

export class StreamedAppend {
  readonly #parts: ListenerParts;
  readonly #slots: StreamSlots;
  readonly #exchange: Exchange;
  readonly #request: HttpAppendRequest;
  readonly #memory: GrowingMemory;
  readonly #stallWatch: StallWatch;
  readonly #stop = new AbortController();
  readonly #releases: (() => void)[] = [];
  readonly #totals: HttpAppendTotals = { accepted: 0, rejected: 0, marked: 0, problems: [], marks: [], hints: [] };
  #progress: BodyProgress | undefined;
  /** The bytes that are not stored yet: the unfinished record of the last piece, and the chunks that have arrived since. */
  #held: Buffer[] = [];
  #heldBytes = 0;
  #unfinishedBytes = 0;
  #reservedBytes = 0;
  /** The exchange still has the memory of the first chunks, which may be all of the budget. */
  #isInHead = true;
  #hasWriteFailed = false;
  /** This is set while the stream has one of the `decompressors`. */
  #decompressor: { readonly token: string | undefined; readonly release: () => void } | undefined;
  /** The signal aborts when the bytes that have come since the last piece have waited long enough. */
  #due: { readonly signal: AbortSignal; readonly timer: Timer } | undefined;

  constructor(parts: ListenerParts, slots: StreamSlots, exchange: Exchange, request: HttpAppendRequest) {
    const { sink, environment } = parts;
    const { clock, random } = environment;
    this.#parts = parts;
    this.#slots = slots;
    this.#exchange = exchange;
    this.#request = { ...request, shardChoice: random.nextUint32(), isPaced: true };
    this.#memory = new GrowingMemory({ sink, clock, overdraft: slots.overdraft });
    this.#stallWatch = new StallWatch({ clock, isMemoryAwaited: () => sink.isMemoryAwaited }, () => {
      const message = 'a long record stayed unfinished while other senders waited for ingest.inFlightBytes';
      this.#stop.abort(new LogboomError('DEADLINE_EXCEEDED', message));
    });
  }

  /**
   * @param head the chunks that were read already; the list is emptied
   * @throws LogboomError that says how much is stored
   */
  async run(head: Buffer[]): Promise<HttpAppendTotals> {
    const { signal, draining } = this.#exchange;
    const { format, options, protocol } = this.#request;
    this.#takeSlot(this.#slots.requests, 'half of ingest.connections are streamed requests');
    this.#releases.push(linkAbort(this.#stop, signal), linkAbort(this.#stop, draining));
    const content =
      options.isBinary && this.#exchange.encodings.length === 0
        ? this.#received(head)
        : decompressed(this.#received(head));
    const chunks = format === jsonFormat ? asUtf8(content, options.encoding) : content;
    try {
      await this.#pump(chunks);
      return this.#totals;
    } catch (thrown) {
      const error = thrown instanceof ContentError ? unreadable(thrown) : thrown;
      if (!isLogboomError(error)) throw error;
      if (!this.#hasWriteFailed) {
        this.#parts.sink.refused(protocol, error);
        // The sink reports a failure of these writes, and the sender is told the first cause.
        await this.#store('open')
          .then(() => this.#store('cut'))
          .catch(() => {});
      }
      throw this.#withTotals(error);
    } finally {
      this.#stop.abort();
      this.#stallWatch.stop();
      this.#due?.timer.cancel();
      this.#memory.release();
      await chunks.return(undefined);
      for (const release of this.#releases) release();
    }
  }

  async *#received(head: Buffer[]): AsyncGenerator<Buffer> {
    const rest = this.#exchange.streamBody(this.#stop.signal);
    let first = Buffer.alloc(0);
    const checked = (chunk: Buffer): Buffer => {
      if (first.length >= headBytes || compressionOf(first) !== undefined) return chunk;
      first = Buffer.concat([first, chunk.subarray(0, headBytes)]);
      if (compressionOf(first) !== undefined) this.#takeDecompressor();
      return chunk;
    };
    // The parts are copies, so that nothing keeps the whole head in memory.
    for (let chunk = head.shift(); chunk !== undefined; chunk = head.shift())
      for (let at = 0; at < chunk.length; at += unreservedBytes)
        yield checked(Buffer.from(chunk.subarray(at, at + unreservedBytes)));
    this.#exchange.release();
    this.#isInHead = false;
    for await (const chunk of rest) yield checked(chunk);
  }

  async #pump(chunks: AsyncGenerator<Buffer>): Promise<void> {
    for (;;) {
      const pending = chunks.next();
      const due = this.#due?.signal;
      const early = await orAborted(pending, due).catch((error: unknown) => {
        if (error !== due?.reason) throw error;
      });
      if (early === undefined) await this.#storePiece();
      const next = early ?? (await pending);
      if (next.done) return this.#store('whole');
      await this.#hold(next.value);
    }
  }

  async #hold(chunk: Buffer): Promise<void> {
    const { bodyBytes } = this.#parts.sink.limits;
    this.#stallWatch.count(chunk.length);
    for (let at = 0; at < chunk.length;) {
      if (this.#unfinishedBytes === bodyBytes) throw endlessRecord(bodyBytes);
      // An unfinished record is read again with each piece. Doubling keeps that work linear.
      const fullBytes = Math.min(bodyBytes, Math.max(pieceBytes, 2 * this.#unfinishedBytes));
      const part = Buffer.from(chunk.subarray(at, at + fullBytes - this.#heldBytes));
      at += part.length;
      this.#held.push(part);
      this.#heldBytes += part.length;
      await this.#reserve();
      if (this.#heldBytes === fullBytes) await this.#storePiece();
    }
    if (this.#due !== undefined || this.#heldBytes === this.#unfinishedBytes) return;
    const due = new AbortController();
    const waitMs = lingerMs * Math.max(1, this.#unfinishedBytes / pieceBytes);
    this.#due = { signal: due.signal, timer: this.#parts.environment.clock.setTimer(waitMs, () => due.abort()) };
  }

  /** A stream cannot be sent again, so it waits for memory without a limit. */
  async #reserve(): Promise<void> {
    if (this.#isInHead || this.#heldBytes <= Math.max(unreservedBytes, this.#reservedBytes)) return;
    const wanted = Math.min(2 * this.#heldBytes, this.#heldBytes + pieceBytes);
    this.#stallWatch.stop();
    while (this.#reservedBytes < wanted && !this.#stop.signal.aborted) {
      try {
        await this.#memory.reserve(wanted - this.#reservedBytes);
        this.#reservedBytes = wanted;
      } catch (error) {
        if (!isLogboomError(error) || error.reason !== 'QUEUE_FULL') throw error;
      }
    }
    this.#stallWatch.start();
  }

  /** After each piece the stream queues for memory again, behind the other senders. */
  async #storePiece(): Promise<void> {
    this.#due?.timer.cancel();
    this.#due = undefined;
    this.#stallWatch.stop();
    await this.#store('open');
    this.#memory.release();
    this.#reservedBytes = 0;
    const context = { authorization: this.#exchange.context.authorization, signal: this.#stop.signal };
    this.#makeWayIfSlowed();
    // The head holds memory that other senders need, so it is stored without waiting for a rate limit.
    if (!this.#isInHead) await this.#parts.sink.waitForRateLimit(this.#request.topic, context);
    await this.#reserve();
  }

  async #store(end: BodyPiece['end']): Promise<void> {
    if (this.#heldBytes === 0 && end !== 'whole') return;
    const body = Buffer.concat(this.#held.splice(0));
    const options = { ...this.#request.options, piece: { after: this.#progress, end } };
    // The write has no abort signal, so that the bytes received before the sender disconnected are stored too.
    const { authorization } = this.#exchange.context;
    const result = await this.#parts.sink
      .write({ ...this.#request, options, body }, { authorization })
      .catch((error: unknown) => {
        this.#hasWriteFailed = true;
        throw error;
      });
    const { consumedBytes, progress, hints } = result.report;
    if (consumedBytes > 0) this.#progress = progress;
    this.#held = [Buffer.from(body.subarray(consumedBytes))];
    this.#heldBytes = this.#unfinishedBytes = body.length - consumedBytes;
    const totals = this.#totals;
    totals.accepted += result.accepted;
    totals.rejected += result.rejected;
    totals.marked += result.marked;
    totals.problems = [...totals.problems, ...result.problems].slice(0, problemsMax);
    totals.marks = [...totals.marks, ...result.marks].slice(0, problemsMax);
    totals.hints = [...new Set([...totals.hints, ...hints])];
  }

  #takeDecompressor(): void {
    const { decompressors, decompressorsByLimit: byLimit } = this.#slots;
    const { topic } = this.#request;
    const { name: token, rateLimit } = this.#parts.sink.authorize(topic, this.#exchange.context);
    const why = `the node is unpacking ${decompressorsMax} streamed requests`;
    this.#decompressor = { token, release: this.#takeSlot(decompressors, why) };
    const owner = rateLimit ? `token ${token}` : `topic ${topic}`;
    const own = byLimit.get(owner) ?? new Semaphore(decompressorsMax);
    byLimit.set(owner, own);
    this.#takeSlot(own, `${why} of ${owner}`);
    this.#releases.push(() => void (own.used === 0 && byLimit.delete(owner)));
  }

  #makeWayIfSlowed(): void {
    const decompressor = this.#decompressor;
    if (decompressor === undefined || !this.#parts.sink.isThrottled(this.#request.topic, decompressor.token)) return;
    const release = this.#slots.slowedDecompressors.tryAcquire(1);
    if (release === undefined) return;
    this.#releases.push(release);
    decompressor.release();
    this.#decompressor = undefined;
  }

  /** Returns the function that releases the slot before the request ends. */
  #takeSlot(slots: Semaphore, why: string): () => void {
    let held = slots.tryAcquire(1);
    if (held === undefined) throw new LogboomError('QUEUE_FULL', `${why}; try again later, or at another node`);
    const release = (): void => {
      held?.();
      held = undefined;
    };
    this.#releases.push(release);
    return release;
  }

  #withTotals(error: LogboomError): LogboomError {
    const { accepted } = this.#totals;
    const lines = this.#progress?.lines ?? 0;
    const doubt = this.#hasWriteFailed && error.retryable ? ', and perhaps some more' : '';
    const message = `${error.message}; stored so far: ${accepted} records, from ${lines} whole lines${doubt}`;
    return new LogboomError(error.reason, message, { facts: { ...error.facts, accepted, lines }, cause: error });
  }
}

async function* asUtf8(chunks: AsyncIterable<Buffer>, declared: string | undefined): AsyncGenerator<Buffer> {
  let head = Buffer.alloc(0);
  let convert: ReturnType<typeof utf8Converter> | undefined;
  for await (const chunk of chunks) {
    if (convert !== undefined) {
      yield convert(chunk, false);
      continue;
    }
    head = Buffer.concat([head, chunk]);
    if (head.length < headBytes && !head.includes('}')) continue;
    convert = utf8Converter(encodingOfBody(head, declared));
    yield convert(head, false);
    head = Buffer.alloc(0);
  }
  yield (convert ?? utf8Converter(encodingOfBody(head, declared)))(head, true);
}

function unreadable(cause: ContentError): LogboomError {
  const reason = cause.code === 'FORMAT_UNSUPPORTED' ? 'CODEC_NOT_SUPPORTED' : 'INVALID_ARGUMENT';
  return new LogboomError(reason, `the body ${cause.message}`, { cause });
}

function endlessRecord(max: number): LogboomError {
  const message = `a line or an object has more than the ${max} bytes of ingest.bodyBytes; end each record with a line feed`;
  return new LogboomError('REQUEST_TOO_LARGE', message, { facts: { limit: 'ingest.bodyBytes', max } });
}
