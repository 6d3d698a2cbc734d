/**
 * Retires a connection on which many calls are cancelled, before Node breaks it.
 *
 * Against floods of resets (CVE-2023-44487) nghttp2 allows a client 1,000 of them and 33 more a second, and then fails the connection
 * with all its calls. Proxies and forwarding nodes get there in ordinary use, and Node 20 has no setting for it. A graceful GOAWAY
 * ends that count: calls in flight go on, and the client makes new ones on another connection. A flood is still stopped, since no
 * further call is accepted on the old one.
 */
import { constants, type ServerHttp2Session, type ServerHttp2Stream } from 'node:http2';
import { status } from '@grpc/grpc-js';

/**
 * This is half of nghttp2's allowance, because nghttp2 also counts resets that cross the end of their call, which Node
 * does not report.
 */
const resetsMax = 500;
const resetsPerSecond = 16;

export function retireAfterManyResets(session: ServerHttp2Session): void {
  let resets = 0;
  let countedMs = performance.now();
  const onReset = (): void => {
    const nowMs = performance.now();
    resets = Math.max(0, resets - ((nowMs - countedMs) / 1000) * resetsPerSecond) + 1;
    countedMs = nowMs;
    if (resets >= resetsMax) session.close();
  };
  function onClose(this: ServerHttp2Stream): void {
    if (!this.aborted && (this.rstCode !== constants.NGHTTP2_NO_ERROR || hasTimedOut(this))) onReset();
  }
  // 'aborted' comes while the frame is being read, and so in time when thousands arrive at once.
  session.on('stream', (stream) => stream.on('aborted', onReset).on('close', onClose));
}

/** The client's own timer resets such a call at about the same moment. */
function hasTimedOut({ sentTrailers, sentHeaders }: ServerHttp2Stream): boolean {
  return Number(sentTrailers?.['grpc-status'] ?? sentHeaders?.['grpc-status']) === Number(status.DEADLINE_EXCEEDED);
}
