/** Tells a busy connection from a dead one. On a full link, a question and its answer wait behind all data sent before. */

/** The part of Node's HTTP/2 session that shows its progress. */
export interface WatchedSession {
  readonly destroyed: boolean;
  readonly socket: object | undefined;
}

interface PingingSession extends WatchedSession {
  ping(onAnswer: (error: Error | null) => void): boolean;
}

interface Socket {
  readonly bytesRead?: number;
  readonly _handle?: { readonly writeQueueSize?: number } | null;
}

const checkIntervalMs = 500;

/**
 * Returns a function that says whether bytes have arrived since this call, or waiting ones have left. Those count
 * because Node.js reads nothing from a session while one of its writes is unfinished.
 */
export function watchProgress(session: WatchedSession): () => boolean {
  const measure = (): { read: number; unsent: number } => {
    const { bytesRead = 0, _handle: handle } = (session.socket ?? {}) as Socket;
    return { read: bytesRead, unsent: handle?.writeQueueSize ?? 0 };
  };
  if (session.destroyed) return () => false;
  const before = measure();
  return () => {
    if (session.destroyed) return false;
    const { read, unsent } = measure();
    const hasAdvanced = read > before.read || unsent < before.unsent;
    before.unsent = Math.max(before.unsent, unsent);
    return hasAdvanced;
  };
}

/** Makes any progress of the connection count as the answer to a keepalive ping. grpc-js would accept only the answer. */
export function answerPingsByProgress(session: PingingSession): void {
  const ping = session.ping.bind(session);
  const waiting = new Set<(error: Error | null) => void>();
  let isUnderWay = false;
  session.ping = (onAnswer) => {
    const hasAdvanced = watchProgress(session);
    // Node.js refuses the eleventh ping without an answer, so a ping that is under way serves the later ones too.
    isUnderWay ||= ping((error) => {
      isUnderWay = false;
      for (const finish of waiting) finish(error);
    });
    if (!isUnderWay) return false;
    const finish = (error: Error | null): void => {
      clearInterval(timer);
      waiting.delete(finish);
      onAnswer(error);
    };
    // oxlint-disable-next-line no-restricted-globals -- the simulator has no sockets
    const timer = setInterval(() => hasAdvanced() && finish(null), checkIntervalMs).unref();
    waiting.add(finish);
    return true;
  };
}
