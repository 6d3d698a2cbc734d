/** OTLP over gRPC: `LogsService/Export`, on the node's gRPC port. */
import type { ServerHttp2Stream } from 'node:http2';
import { Metadata, type sendUnaryData, type ServerReadableStream } from '@grpc/grpc-js';
import { callerCancelled, ErrorReporter } from '../../../server/api/for-protocols.js';
import { GrpcStatus, LogboomError } from '../../../lib/base/errors.js';
import { bodyTooLarge, isTransient } from '../../ingest/errors.js';
import { boundedText, encodeStatus, reasonTrailer, statusTrailer } from '../../../lib/proto/status.js';
import { asBearer } from '../common/basic-authentication.js';
import type { ListenerParts } from '../common/listener.js';
import { isNotThereYet } from '../http/server/errors.js';
import type { GrpcHandler } from '../grpc/handlers.js';
import { BodyReader } from '../http/server/body.js';
import { otlpProtobuf } from './protobuf-format.js';
import { protobufResponse, protocol } from './responses.js';
import { transportOf } from '../grpc/private-parts.js';

type Call = ServerReadableStream<Buffer, Buffer>;
type Parts = Pick<ListenerParts, 'environment' | 'configuration' | 'sink'>;

/** A message's prefix has its compression flag (one byte) and its length (four bytes). */
const prefixBytes = 5;
/** Until its message is whole, a call may hold its HTTP/2 window outside of the budget. */
const arrivingCallsMax = 512;
const retryAfterMs = 1000;

/**
 * The method is unary. It is served as a client stream, which on the wire is the same, because only then does grpc-js call
 * before it has read the message. The message is then read here: grpc-js has one limit of size for all methods, no bound on
 * what all calls hold together, and would decompress on the main thread.
 */
export function otlpGrpcHandler({ environment, configuration, sink }: Parts): GrpcHandler {
  const errors = new ErrorReporter(environment);
  const bodies = new BodyReader({
    clock: environment.clock,
    bodyBytesMax: sink.limits.bodyBytes,
    receiveTimeoutMs: configuration.ingest.receiveTimeoutMs,
    reserve: (bytes, signal) => sink.reserve(bytes, signal),
    tryReserve: (bytes) => sink.tryReserve(bytes),
    isMemoryAwaited: () => sink.isMemoryAwaited,
  });
  let arriving = 0;

  async function serve(call: Call): Promise<Buffer> {
    const transport = transportOf(call);
    if (transport === undefined)
      throw new Error('this version of grpc-js hides the stream of a call; use OTLP over HTTP');
    const { stream, incomingEncoding } = transport;
    stream.removeAllListeners('data');
    const ended = new AbortController();
    call.once('cancelled', () => ended.abort(callerCancelled));
    const header = (name: string): string | undefined => call.metadata.get(name)[0]?.toString() || undefined;
    const topic = header('x-logboom-topic') ?? header('x-scope-orgid') ?? configuration.ingest.topic;
    const context = { authorization: asBearer(header('authorization')), signal: ended.signal };
    const releases: (() => void)[] = [];
    try {
      let message: Buffer;
      try {
        sink.authorize(topic, context);
        message = await read(stream, ended, releases);
      } catch (error) {
        sink.refused(protocol, error);
        // Whatever still comes is dropped, so that the stream can end.
        stream.on('data', () => {}).resume();
        throw error;
      }
      const encodings = message[0] === 0 ? [] : [incomingEncoding];
      const body = message.subarray(prefixBytes);
      return protobufResponse(
        await sink.write(
          { protocol, topic, format: otlpProtobuf, options: undefined, body, givesBody: true, encodings },
          context,
        ),
      );
    } finally {
      for (const release of releases) release();
    }
  }

  /** Returns the message with its prefix. Adds the functions that release its memory to `releases`. */
  async function read(stream: ServerHttp2Stream, ended: AbortController, releases: (() => void)[]): Promise<Buffer> {
    if (arriving >= arrivingCallsMax) {
      throw new LogboomError(
        'QUEUE_FULL',
        `${arrivingCallsMax} exports, which is the limit, are arriving or wait for memory; send again later`,
      );
    }
    const { bodyBytes } = sink.limits;
    // An oversized message is refused early if the first chunk has the whole prefix. Otherwise the body reader enforces
    // the limit.
    stream.once('data', (first: Buffer) => {
      if (first.length >= prefixBytes && first.readUInt32BE(1) > bodyBytes) ended.abort(bodyTooLarge(bodyBytes));
    });
    arriving += 1;
    const message = await bodies
      .read({ request: stream, bytesMax: undefined, signal: ended.signal, releases, onReady: () => {} })
      .finally(() => (arriving -= 1));
    if (message.length >= prefixBytes && message.readUInt32BE(1) === message.length - prefixBytes) return message;
    throw new LogboomError('INVALID_ARGUMENT', 'the call does not hold exactly one message');
  }

  return {
    method: { path: '/opentelemetry.proto.collector.logs.v1.LogsService/Export', kind: 'clientStream' },
    takesBasic: true,
    handle: (call: Call, respond: sendUnaryData<Buffer>) =>
      void serve(call).then(
        (response) => respond(null, response),
        (error: unknown) => respond(statusOf(errors.publicError(error, 'Export'))),
      ),
  };
}

function statusOf(error: LogboomError): { code: number; details: string; metadata: Metadata } {
  const { status } = error;
  const isRetryable = isTransient(error) || isNotThereYet(error);
  const code = isRetryable ? GrpcStatus.unavailable : status;
  // The hint is at least a second, because exporters take the hint in place of their backoff, and give up after a few
  // attempts.
  const hint = { facts: error.facts, retryAfterMs: Math.max(retryAfterMs, error.retryAfterMs ?? 0) };
  const metadata = new Metadata();
  metadata.set(
    statusTrailer,
    encodeStatus(isRetryable ? new LogboomError(error.reason, error.message, hint) : error, code),
  );
  metadata.set(reasonTrailer, error.reason);
  return { code, details: boundedText(error.message), metadata };
}
