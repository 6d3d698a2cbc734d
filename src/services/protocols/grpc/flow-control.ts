/**
 * Sets the HTTP/2 flow-control windows of connections and calls.
 *
 * Both windows default to 65,535 bytes, and grpc-js keeps that default for servers. All sessions of a client share one
 * connection, so a turn of the event loop would receive at most 64 KiB, even for a thousand streams, and then stall
 * until the client got a window update. With turns of 20 ms, that is 3 MB/s.
 *
 * The connection's window does not bound memory, because Node reopens it as data arrives, even for calls that are not
 * being read. A call can make the node buffer its own window, plus the message that is being assembled, which may be
 * several times as large.
 */
import type { ServerHttp2Session } from 'node:http2';

/** The most that can arrive in a turn of the event loop, for all calls of a connection. */
export const connectionWindowBytes = 4 * 1024 * 1024;
/** A connection can make the node buffer this many unread bytes for each of its `grpc.maxConcurrentStreams` calls. */
export const callWindowBytes = 256 * 1024;

export function widenWindows(session: ServerHttp2Session): void {
  session.setLocalWindowSize(connectionWindowBytes);
  // Frames are enlarged from the default of 16 KiB, because each costs a pass through Node's streams and grpc-js.
  session.settings({ initialWindowSize: callWindowBytes, maxFrameSize: callWindowBytes });
}
