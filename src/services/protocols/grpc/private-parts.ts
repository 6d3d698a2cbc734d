/**
 * Reaches the parts of a grpc-js server that have no public API. docs/internals/workarounds.md says what happens
 * without each.
 */
import type { Http2Server, ServerHttp2Stream } from 'node:http2';

interface CallTransport {
  readonly stream: ServerHttp2Stream;
  readonly incomingEncoding: string;
}

/** @param server a `Server` that listens */
export function http2ServersOf(server: object): Iterable<Http2Server> {
  return (server as { readonly http2Servers?: ReadonlyMap<Http2Server, unknown> }).http2Servers?.keys() ?? [];
}

/** @param call the call that a handler gets */
export function transportOf(call: object): CallTransport | undefined {
  const { stream, incomingEncoding } = (call as { readonly call?: Partial<CallTransport> }).call ?? {};
  return stream === undefined || incomingEncoding === undefined ? undefined : { stream, incomingEncoding };
}

/** @param call the call that an interceptor gets */
export function limitRequestBytes(call: object, bytesMax: number): void {
  const { decoder } = call as { readonly decoder?: { maxReadMessageLength: number } };
  if (decoder !== undefined) decoder.maxReadMessageLength = bytesMax;
}
