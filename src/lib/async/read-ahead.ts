/**
 * Makes a paused gRPC call read one message ahead instead of sixteen, each of which may be the largest batch. The rest
 * waits in the HTTP/2 window. grpc-js makes the stream, and Node has no public way to change its limit afterwards.
 */
export function limitReadAhead(stream: object): void {
  const { _readableState: state } = stream as { readonly _readableState?: { highWaterMark: number } };
  if (state !== undefined) state.highWaterMark = 1;
}
