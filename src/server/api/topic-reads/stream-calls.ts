/** The encoded methods of StreamService that a topic is read with. Each forwards its request when necessary. */
import { methods } from '../../../lib/proto/methods.js';
import type { StreamMethod, UnaryMethod } from '../common/context.js';
import type { Forwarding } from '../forwarding/forwarding.js';
import type { Reads } from '../streams/reads.js';
import type { StreamMethods } from '../streams/stream-service.js';
import type { Tails } from '../streams/tails.js';
import { decodeReadRequest } from '../wire/requests.js';

export interface StreamCalls {
  readonly getStream: UnaryMethod<Buffer, Buffer>;
  readonly read: UnaryMethod<Buffer, Buffer>;
  /** Goes to the leader even with a bound, so that it does not wait for a replica here that lags. */
  readonly readAtLeader: UnaryMethod<Buffer, Buffer>;
  readonly tail: StreamMethod<Buffer, Buffer>;
}

interface Local {
  readonly streams: StreamMethods;
  readonly reads: Reads;
  readonly tails: Tails;
}

export function streamCalls(forwarding: Forwarding, { streams, reads, tails }: Local): StreamCalls {
  const { request, response } = methods.GetStream;
  const read = (takesBound: boolean): UnaryMethod<Buffer, Buffer> =>
    forwarding.bytes(
      {
        name: 'Read',
        isIdempotent: true,
        takesBound,
        holdPage: (bytes, ...rest) => reads.holdForwarded(decodeReadRequest(bytes).maxBytes, ...rest),
      },
      (bytes, context) => reads.read(bytes, context),
    );
  return {
    getStream: forwarding.bytes({ name: 'GetStream', isIdempotent: true, takesBound: true }, async (bytes, context) =>
      response.encode(await streams.getStream(request.decode(bytes), context)),
    ),
    read: read(true),
    readAtLeader: read(false),
    tail: forwarding.tail((...call) => tails.tail(...call)),
  };
}
