import type { Http2Session } from 'node:http2';
import { vi } from 'vitest';
import { sessionLingerMs } from '../../../../src/lib/async/session-linger.js';

/** Destroys the session, and skips the time for which its socket may stay open. */
export function destroyAndLinger(session: Http2Session): void {
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  try {
    session.destroy();
    vi.advanceTimersByTime(sessionLingerMs);
  } finally {
    vi.useRealTimers();
  }
}
