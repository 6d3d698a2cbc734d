/** The gRPC adapter of the API: grpc-js handlers that pass messages on as bytes, and count calls. */
import type {
  sendUnaryData,
  ServerDuplexStream,
  ServerUnaryCall,
  ServerWritableStream,
  UntypedHandleCall,
} from '@grpc/grpc-js';
import { refusalOfMisdirected, type Receiver } from '../../../lib/proto/receiver-headers.js';
import { callerCancelled, deadlinePassed } from '../../../server/api/for-protocols.js';
import type { AdapterCall, EncodedApi, SessionChannel } from '../../../server/api/for-protocols.js';
import { auditProofHeader, forwardedHeader, ownAppendHeader, pingPath } from '../../../server/api/forwarding/index.js';
import type { LogboomError } from '../../../lib/base/errors.js';
import { fromSystemMs, type Clock } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { latencyBoundsSeconds } from '../../../lib/base/ports/metrics.js';
import { allMethods, type Method } from '../../../lib/proto/methods.js';
import { toServiceError } from './errors.js';
import { transportOf } from './private-parts.js';
import { limitReadAhead } from '../../../lib/async/read-ahead.js';

export interface GrpcHandler {
  readonly method: { readonly path: string; readonly kind: Method['kind'] | 'clientStream' };
  /** The token may also be the password of basic authentication. */
  readonly takesBasic?: boolean;
  /** The handler receives and sends Buffers. */
  readonly handle: UntypedHandleCall;
}

type UnaryCall = ServerUnaryCall<Buffer, Buffer>;
type StreamCall = ServerWritableStream<Buffer, Buffer>;
type AnyCall = Pick<UnaryCall, 'getDeadline' | 'metadata'> & {
  once(event: 'cancelled', listener: () => void): unknown;
};
type SessionCall = ServerDuplexStream<Buffer, Buffer>;

export function grpcHandlers(api: EncodedApi, environment: Pick<Environment, 'clock' | 'metrics'>): GrpcHandler[] {
  const { clock, metrics } = environment;
  const calls = metrics.counter(
    'logboom_grpc_calls_total',
    'Completed calls, by method and reason (OK or an error reason).',
  );
  const seconds = metrics.histogram(
    'logboom_grpc_call_seconds',
    'Duration of unary calls that succeeded.',
    latencyBoundsSeconds,
  );
  const openCalls = metrics.gauge('logboom_grpc_open_calls', 'Calls being served.');
  let open = 0;
  const ended = ({ name }: Method, reason: string): void => {
    calls.add(1, { method: name, reason });
    openCalls.set(--open);
  };

  const unary = (method: Method) => (call: UnaryCall, respond: sendUnaryData<Buffer>) => {
    const startedMs = clock.monotonicMs();
    openCalls.set(++open);
    api.unary(method, call.request, incoming(call, clock)).then(
      (response) => {
        ended(method, 'OK');
        seconds.observe((clock.monotonicMs() - startedMs) / 1000, { method: method.name });
        respond(null, response);
      },
      (error: LogboomError) => {
        ended(method, error.reason);
        respond(toServiceError(error));
      },
    );
  };

  const streaming =
    <Call extends StreamCall | SessionCall>(method: Method, run: (call: Call) => Promise<void>) =>
    (call: Call) => {
      openCalls.set(++open);
      run(call).then(
        () => {
          ended(method, 'OK');
          call.end();
        },
        (error: LogboomError) => {
          ended(method, error.reason);
          // grpc-js takes an error event for the status of the call.
          call.emit('error', toServiceError(error));
        },
      );
    };

  const handlerOf = (method: Method): UntypedHandleCall => {
    switch (method.kind) {
      case 'unary':
        return unary(method);
      case 'serverStream':
        return streaming(method, (call: StreamCall) =>
          api.serverStream(method, call.request, call, incoming(call, clock)),
        );
      case 'bidi':
        return streaming(method, (call: SessionCall) => api.session(method, channelOf(call), incoming(call, clock)));
    }
  };
  return allMethods.map((method) => ({ method, handle: handlerOf(method) }));
}

function incoming(call: AnyCall, clock: Clock): AdapterCall {
  const deadlineUnixMs = fromSystemMs(clock, Number(call.getDeadline()));
  const isForwarded = call.metadata.get(forwardedHeader).length > 0;
  return {
    authorization: call.metadata.get('authorization')[0]?.toString(),
    isForwarded,
    auditProof: isForwarded ? call.metadata.get(auditProofHeader)[0]?.toString() : undefined,
    ownAppendProof: isForwarded ? call.metadata.get(ownAppendHeader)[0]?.toString() : undefined,
    deadlineUnixMs,
    // grpc-js emits 'cancelled' at the end of every call, whether it was cancelled, answered or cut off.
    onEnded: (callback) =>
      void call.once('cancelled', () => callback(deadlineUnixMs <= clock.wallMs() ? deadlinePassed : callerCancelled)),
    disconnect: () => disconnect(call, isForwarded),
  };
}

/**
 * Closes the whole connection of a client: its other calls may be the next in the queue for the memory. That of a forwarding node
 * carries the calls of many clients, so only the one call is ended.
 */
function disconnect(call: object, isForwarded: boolean): void {
  const stream = transportOf(call)?.stream;
  if (isForwarded) stream?.destroy();
  else stream?.session?.destroy();
}

export function channelOf(call: SessionCall): SessionChannel {
  limitReadAhead(call);
  return {
    listen: ({ onMessage, onEnd }) => void call.on('data', onMessage).on('end', onEnd),
    pause: () => void call.pause(),
    resume: () => void call.resume(),
    write: (message, onSent) => void call.write(message, onSent),
  };
}

/** A call with a streamed response has no `respond`. */
type AnyHandle = (call: Pick<UnaryCall, 'metadata' | 'emit'>, respond?: sendUnaryData<Buffer>) => void;

const ping: GrpcHandler = {
  method: { path: pingPath, kind: 'unary' },
  handle: (_call: AnyCall, respond: sendUnaryData<Buffer>) => respond(null, Buffer.alloc(0)),
};

/**
 * Refuses the calls that name another receiver. See safety rule "Calls name their receiver".
 *
 * Returns the handlers, and that of the ping, each behind the check.
 */
export function guardReceiver(self: Receiver, handlers: readonly GrpcHandler[]): GrpcHandler[] {
  return [...handlers, ping].map((handler) => {
    const handle: AnyHandle = (call, respond) => {
      const refusal = refusalOfMisdirected(call.metadata, self);
      if (refusal === undefined) (handler.handle as AnyHandle)(call, respond);
      else if (respond === undefined) call.emit('error', toServiceError(refusal));
      else respond(toServiceError(refusal));
    };
    return { ...handler, handle };
  });
}
