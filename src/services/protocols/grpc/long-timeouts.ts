import type { Http2Server } from 'node:http2';
import { grpcTimeoutMsMax } from '../../../lib/async/deadlines.js';

const timeoutHeader = 'grpc-timeout';
/** Smaller units are left out, because the header's eight digits cannot exceed the limit with them. */
const unitsMs: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1000 };

/** Takes a timeout off its call before grpc-js sees it, if it would overflow there and end the call at once. */
export function dropLongTimeouts(http2Server: Http2Server): void {
  http2Server.prependListener('stream', (_stream, headers) => {
    const timeout = headers[timeoutHeader];
    if (typeof timeout !== 'string') return;
    const timeoutMs = Number.parseInt(timeout, 10) * (unitsMs[timeout.slice(-1)] ?? 0);
    if (timeoutMs > grpcTimeoutMsMax) delete headers[timeoutHeader];
  });
}
