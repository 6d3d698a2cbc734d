import { orAborted } from '../../lib/async/abort.js';
import type { Clock } from '../../lib/base/ports/clock.js';
import { methods } from '../../lib/proto/methods.js';
import type {
  Method,
  RequestInit,
  ResponseOf,
  ServerStreamMethodName,
  UnaryMethodName,
} from '../../lib/proto/methods.js';
import type { Api, AppendSession, RequestContext } from './api.js';
import type { EncodedApi } from './encoded-api.js';
import { encodeRequest, LocalCall, pulled } from './local-call.js';
import { LocalSession } from './local-session.js';

/** The typed API. It encodes its requests, so that they take the same path as those of gRPC, forwarding included. */
export class LocalApi implements Api {
  readonly #encoded: EncodedApi;
  readonly #clock: Clock;

  constructor(encoded: EncodedApi, clock: Clock) {
    this.#encoded = encoded;
    this.#clock = clock;
  }

  async call<Name extends UnaryMethodName>(
    name: Name,
    request: RequestInit<Name>,
    context: RequestContext,
  ): Promise<ResponseOf<Name>> {
    const { response } = methods[name] as Method<unknown, ResponseOf<Name>>;
    return response.decode(await this.callEncoded(name, request, context));
  }

  async callEncoded<Name extends UnaryMethodName>(
    name: Name,
    request: RequestInit<Name>,
    context: RequestContext,
  ): Promise<Buffer> {
    const method = methods[name] as Method<unknown, ResponseOf<Name>>;
    const bytes = encodeRequest(method.request, request, this.#encoded.requestBytesMax);
    const call = new LocalCall(this.#clock, context);
    try {
      call.signal.throwIfAborted();
      return await orAborted(this.#encoded.unary(method, bytes, call), call.signal);
    } finally {
      call.end();
    }
  }

  async *stream<Name extends ServerStreamMethodName>(
    name: Name,
    request: RequestInit<Name>,
    context: RequestContext,
  ): AsyncGenerator<ResponseOf<Name>, void, void> {
    const { response } = methods[name] as Method<unknown, ResponseOf<Name>>;
    for await (const bytes of this.streamEncoded(name, request, context)) yield response.decode(bytes);
  }

  async *streamEncoded<Name extends ServerStreamMethodName>(
    name: Name,
    request: RequestInit<Name>,
    context: RequestContext,
  ): AsyncGenerator<Buffer, void, void> {
    const method = methods[name] as Method<unknown, ResponseOf<Name>>;
    const bytes = encodeRequest(method.request, request, this.#encoded.requestBytesMax);
    const call = new LocalCall(this.#clock, context);
    try {
      call.signal.throwIfAborted();
      yield* pulled<Buffer>((write) =>
        orAborted(this.#encoded.serverStream(method, bytes, { write }, call), call.signal),
      );
    } finally {
      call.end();
    }
  }

  openAppendSession(context: RequestContext): AppendSession {
    return new LocalSession(this.#encoded, new LocalCall(this.#clock, context));
  }
}
