/**
 * How much a client may send ahead, over its connection and in one call.
 *
 * HTTP/2 begins with 65,535 bytes, for each call and for the whole connection, and grpc-js leaves its servers with that. All the
 * sessions of a client share one connection, so a turn of the event loop took in 64 KiB of a thousand streams at most, and
 * then stood still until the client had heard that there is room again: with turns of 20 ms, 3 MB/s.
 *
 * The window of the connection is no bound of memory: Node opens it again as data arrives, also that of calls which are not
 * read from. What a call may make a node hold unread is its window, beside the message that is being put together, which may be
 * several times as large.
 */
import type { Http2Server, ServerHttp2Session } from 'node:http2';
import type { Server } from '@grpc/grpc-js';

/** What comes in a turn of the event loop, for all calls of a connection. */
export const connectionWindowBytes = 4 * 1024 * 1024;
/** Times `grpc.maxConcurrentStreams`, what a connection may make a node hold unread. */
export const callWindowBytes = 256 * 1024;

/** Widens the windows of all connections that are accepted after the call: one call, as soon as the server listens. */
export function widenWindows(server: Server): void {
  for (const http2Server of http2ServersOf(server)) http2Server.on('session', widen);
}

/** grpc-js has no public way to them. */
export function http2ServersOf(server: Server): Iterable<Http2Server> {
  return (server as unknown as { readonly http2Servers: ReadonlyMap<Http2Server, unknown> }).http2Servers.keys();
}

function widen(session: ServerHttp2Session): void {
  session.setLocalWindowSize(connectionWindowBytes);
  // Each frame, of 16 KiB by default, is a way through Node's streams and grpc-js.
  session.settings({ initialWindowSize: callWindowBytes, maxFrameSize: callWindowBytes });
}
