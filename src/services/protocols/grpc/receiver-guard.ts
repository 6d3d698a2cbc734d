/** Refuses the calls that name another receiver. See safety rule "Calls name their receiver". */
import { refusalOfMisdirected, type Receiver } from '../../../lib/proto/receiver-headers.js';
import { pingPath } from '../../../server/api/forwarding/index.js';
import { toServiceError } from './errors.js';
import type { sendUnaryData, ServerUnaryCall } from '@grpc/grpc-js';
import type { GrpcHandler } from './handlers.js';

type AnyCall = Pick<ServerUnaryCall<Buffer, Buffer>, 'metadata' | 'emit'>;
/** A call with a streamed response has no `respond`. */
type AnyHandle = (call: AnyCall, respond?: sendUnaryData<Buffer>) => void;

const ping: GrpcHandler = {
  method: { path: pingPath, kind: 'unary' },
  handle: (_call: AnyCall, respond: sendUnaryData<Buffer>) => respond(null, Buffer.alloc(0)),
};

/** Returns the handlers, and that of the ping, each behind the check. */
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
