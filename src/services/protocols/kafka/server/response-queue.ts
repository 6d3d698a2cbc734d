/** Sends the responses of a connection in the order of its requests. */
import { LogboomError } from '../../../../lib/base/errors.js';
import type { Socket } from 'node:net';
import type { Clock } from '../../../../lib/base/ports/clock.js';

/** The bytes of a response, or undefined if the request gets none. */
export type EncodedResponse = readonly Uint8Array[] | undefined;

export interface ResponseQueueParts {
  readonly socket: Socket;
  readonly clock: Clock;
  /** The time limit for sending one response. */
  readonly timeoutMs: number;
  /** This callback must destroy the socket. */
  readonly onFailure: (error: unknown) => void;
}

/** The next request of a connection is not read while this many are unanswered. */
const pendingMax = 64;

export class ResponseQueue {
  readonly #parts: ResponseQueueParts;
  /** A promise for each pending response, oldest first. Each resolves when its response is sent or abandoned. */
  readonly #pending: Promise<void>[] = [];

  constructor(parts: ResponseQueueParts) {
    this.#parts = parts;
  }

  /**
   * Resolves when the response is sent or abandoned. If `response` rejects, the connection is closed after the earlier
   * responses are sent.
   */
  add(response: Promise<EncodedResponse>): Promise<void> {
    // A rejection is handled when the response reaches the front of the queue.
    response.catch(() => {});
    const sent = this.allSent()
      .then(() => response)
      .then((pieces) => pieces && this.#write(pieces))
      .catch(this.#parts.onFailure)
      .finally(() => void this.#pending.shift());
    this.#pending.push(sent);
    return sent;
  }

  /** Resolves when another response may be added. */
  whenNotFull(): Promise<void> {
    return this.#pending.at(-pendingMax) ?? Promise.resolve();
  }

  allSent(): Promise<void> {
    return this.#pending.at(-1) ?? Promise.resolve();
  }

  #write(pieces: readonly Uint8Array[]): Promise<void> {
    const { socket, clock, timeoutMs, onFailure } = this.#parts;
    if (!socket.writable) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = clock.setTimer(timeoutMs, () => onFailure(notRead(timeoutMs)));
      const onDone = (): void => {
        timer.cancel();
        socket.off('close', onDone);
        resolve();
      };
      socket.on('close', onDone).cork();
      for (const [index, piece] of pieces.entries())
        socket.write(piece, index === pieces.length - 1 ? onDone : undefined);
      socket.uncork();
    });
  }
}

function notRead(timeoutMs: number): LogboomError {
  const message = `the client did not read an answer within ingest.receiveTimeoutMs (${timeoutMs} ms)`;
  return new LogboomError('DEADLINE_EXCEEDED', message);
}
