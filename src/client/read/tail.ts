import type { ClientReadableStream } from '@grpc/grpc-js';
import { ClientError, isClientError, isUnknownMethod, decodeResponse } from '../common/errors.js';
import type { Connection } from '../routing/connection.js';
import { boundMessage, leaderNeeded, type ReadBound } from '../wire/read-bound.js';
import { unpackBatches, type BatchRecords, type LogRecord } from '../wire/records.js';
import { checkStart, type ReaderSetup, type ReadStart, type ReadTarget } from './reader.js';
import { resuming, tailSilenceMs, type ResumeOptions } from './resuming.js';
import { abortError, expectListeners } from '../common/retry.js';
import type { Route } from '../routing/routes.js';
import { SilenceWatch } from '../routing/silence-watch.js';
import type { CallFailure } from '../wire/status.js';
import { methods, type ResponseOf } from '../../lib/proto/methods.js';

/** A read bound applies only to the start of the tail. Later records arrive as the replica applies them. */
export interface TailOptions extends ReadStart, ReadBound, ResumeOptions {
  /** Bounds each message of the server, as in a read. */
  readonly maxBytes?: number | undefined;
}

/** The content of one message of a tail. */
export interface TailPage extends Iterable<LogRecord> {
  readonly batches: readonly BatchRecords[];
  readonly recordCount: number;
  /** The token that continues after this page, in a tail or in a read. */
  readonly nextPageToken: string;
  /** The number of the topic's shards, or 1 for a stream. With more than one, the four numbers below are 0. */
  readonly shardCount: number;
  readonly firstSeq: number;
  readonly nextSeq: number;
  readonly streamEpoch: number;
  readonly appliedLsn: number;
}

type Position =
  { readonly fromSeq: number; readonly expectedEpoch: number } | { readonly pageToken: string } | ReadStart;

/**
 * Yields the records from a position on, and then new records as they are appended. The tail never ends by itself:
 * break out of it, or abort its signal. After a lost connection, it resumes after the last page that it yielded, so the
 * sequence has neither a gap nor a repeat. Before the first page, it resumes from a position that was fixed before the
 * first connection. `last` and "from now on" move with every append, so they are converted to a seq first; for a topic,
 * the first message fixes them, and arrives at once.
 *
 * A consumer that is slower than the stream buffers only as much as the flow control of its connection allows.
 *
 * @throws LogboomError RECORD_TRIMMED when retention overtook the reader, STREAM_NOT_FOUND when the stream was deleted
 */
export async function* tailPages(
  setup: ReaderSetup,
  source: ReadTarget,
  options: TailOptions,
): AsyncGenerator<TailPage> {
  checkStart(options);
  const { connection } = setup;
  const stream = leaderNeeded(source.name, options);
  // A tail stays on the node where it starts, so the leader should be known first.
  const ready = stream === undefined ? undefined : connection.ready(stream);
  expectListeners(options.signal);
  let position = (await Promise.all([resolveStart(setup, source, options), ready]))[0];
  const attempt = (route: Route): AsyncGenerator<TailPage> => tailAt(setup, source, position, options, route);
  for await (const page of resuming(connection, stream, options, attempt)) {
    if (page.recordCount > 0) yield page;
    position = { pageToken: page.nextPageToken };
  }
}

/** Returns a position that means the same on every attempt. */
async function resolveStart(setup: ReaderSetup, source: ReadTarget, options: TailOptions): Promise<Position> {
  const { fromSeq, sinceMs, pageToken, last, signal, deadlineMs } = options;
  if (pageToken !== undefined) return { pageToken };
  if (sinceMs !== undefined) return { sinceMs: Math.trunc(sinceMs) };
  if (source.isTopic) return { fromSeq, last };
  const request = { name: source.name, bound: boundMessage(options) };
  const bounds = { stream: leaderNeeded(source.name, options), signal, deadlineMs, idempotent: true };
  const { stream: found } = await setup.connection.unary(methods.GetStream, request, bounds);
  if (!found) throw new ClientError('PROTOCOL', 'an answer without the stream');
  const from = fromSeq ?? Math.max(found.firstSeq, found.nextSeq - (last ?? 0));
  return { fromSeq: from, expectedEpoch: found.epoch };
}

/** On a server that has no topic methods, each topic is one stream. */
async function* tailAt(...[setup, source, ...rest]: Parameters<typeof tailOnce>): AsyncGenerator<TailPage> {
  try {
    yield* tailOnce(setup, source, ...rest);
  } catch (error) {
    if (!source.isTopic || !isUnknownMethod(error)) throw error;
    yield* tailOnce(setup, { ...source, isTopic: false }, ...rest);
  }
}

async function* tailOnce(...args: Parameters<typeof tailResponses>): AsyncGenerator<TailPage> {
  const [{ compressor }] = args;
  for await (const response of tailResponses(...args)) {
    const batches = await unpackBatches(response.batches, compressor);
    yield {
      batches,
      recordCount: response.recordCount,
      nextPageToken: response.nextPageToken,
      shardCount: Math.max(1, response.shardCount),
      firstSeq: response.firstSeq,
      nextSeq: response.nextSeq,
      streamEpoch: response.streamEpoch,
      appliedLsn: response.appliedLsn,
      *[Symbol.iterator]() {
        for (const batch of batches) yield* batch.records();
      },
    };
  }
}

/** Yields the messages of one call without decompressing them. */
export async function* tailResponses(
  setup: ReaderSetup,
  { name, isTopic, onTopicShards }: ReadTarget,
  position: Position,
  options: TailOptions,
  route: Route,
): AsyncGenerator<ResponseOf<'TailTopic'>> {
  const { sinceMs, ...start } = position as ReadStart & { expectedEpoch?: number };
  const { maxBytes, signal } = options;
  // The listener below handles any later abort.
  if (signal?.aborted) throw abortError(signal);
  const bound = boundMessage(options);
  const request = { ...start, sinceUnixMs: sinceMs, maxBytes, acceptCodecs: setup.acceptCodecs, bound };
  // The requests of the two methods are encoded alike.
  const requestCodec = methods.TailTopic.request;
  const method = isTopic ? methods.TailTopic : methods.Tail;
  const call = setup.connection.serverStream(method, requestCodec.encode({ topic: name, ...request }), route);
  for await (const bytes of messages(setup.connection, call, route, { signal, silenceMs: tailSilenceMs })) {
    if (isTopic) yield decodeResponse(methods.TailTopic.response, bytes);
    else {
      const { topicShards, ...page } = decodeResponse(methods.Tail.response, bytes);
      if (topicShards !== undefined) onTopicShards?.(topicShards);
      yield { ...page, shardCount: 1 };
    }
  }
}

interface Watching {
  readonly signal: AbortSignal | undefined;
  readonly silenceMs?: number | undefined;
  /** This is called before the call is cancelled because its node does not answer. */
  readonly onSilence?: (error: Error) => void;
}

/** Yields the messages of a call and then cancels it. It reads no further ahead than the stream's own small buffer. */
export async function* messages(
  connection: Connection,
  call: ClientReadableStream<Buffer>,
  route: Route,
  { signal, silenceMs, onSilence }: Watching,
): AsyncGenerator<Buffer> {
  const cancel = (): void => call.cancel();
  const abandon = (error: Error): void => {
    onSilence?.(error);
    cancel();
  };
  const watch = new SilenceWatch(connection, route, abandon, silenceMs);
  signal?.addEventListener('abort', cancel, { once: true });
  try {
    for await (const bytes of call) {
      watch.heard();
      yield bytes as Buffer;
    }
  } catch (error) {
    if (!isServiceError(error)) throw error;
    throw connection.errorOfStream(call, error, route.address);
  } finally {
    // The consumer may stop early: a late status must not become an unhandled error.
    call.on('error', () => {});
    watch.end();
    signal?.removeEventListener('abort', cancel);
    cancel();
  }
}

function isServiceError(error: unknown): error is Error & CallFailure {
  return error instanceof Error && !isClientError(error) && 'code' in error && 'details' in error;
}
