/** The client's ports for time, connections and compression. The simulator has its own implementations. */
import { randomBytes } from 'node:crypto';
import { timerMsMax } from '../../lib/async/deadlines.js';
import { endTurn } from '../../lib/async/end-turn.js';
import type { Clock, Timer } from '../../lib/base/ports/clock.js';
import type { Compressor } from '../../lib/base/ports/compressor.js';
import { makeGrpcClient, type MakeGrpcClient } from './channels.js';
import { ClientZstd } from '../../lib/zstd/client-zstd.js';

export interface ClientClock extends Clock {
  /** Works like `setTimer`, but the pending timer keeps the process alive, because a caller awaits it. */
  setAwaitedTimer(delayMs: number, callback: () => void): Timer;
}

export interface ClientCompressor extends Compressor {
  /** Resolves when {@link compressNow} can compress small inputs. */
  load(): Promise<void>;
  compressNow(bytes: Uint8Array): Uint8Array | undefined;
  close(): void;
}

export interface ClientPorts {
  readonly clock: ClientClock;
  readonly makeGrpcClient: MakeGrpcClient;
  readonly makeCompressor: () => ClientCompressor;
  /** Runs a callback at the end of this turn of the event loop, after all promise reactions. */
  readonly endTurn: (callback: () => void) => void;
  /** Resolves when the calls made so far have had a chance to be written to the network. */
  readonly letSend: () => Promise<void>;
  /** Returns a number in [0, 1). */
  readonly random: () => number;
  /** Returns a unique id of letters and digits. */
  readonly makeId: () => string;
  /** Tells the programmer of a likely mistake. */
  readonly warn: (message: string) => void;
}

function startTimer(delayMs: number, callback: () => void, isAwaited: boolean): Timer {
  let timeout: NodeJS.Timeout;
  const arm = (restMs: number): void => {
    timeout = restMs > timerMsMax ? setTimeout(arm, timerMsMax, restMs - timerMsMax) : setTimeout(callback, restMs);
    if (!isAwaited) timeout.unref();
  };
  arm(delayMs);
  return { cancel: () => clearTimeout(timeout) };
}

const nodeClock: ClientClock = {
  wallMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  setTimer: (delayMs, callback) => startTimer(delayMs, callback, false),
  setAwaitedTimer: (delayMs, callback) => startTimer(delayMs, callback, true),
};

export const nodePorts: ClientPorts = {
  clock: nodeClock,
  makeGrpcClient,
  makeCompressor: () => new ClientZstd(),
  endTurn,
  // HTTP/2 writes its data before the immediates of the same turn of the event loop, and grpc-js may need one turn to
  // pass the data on.
  letSend: () => new Promise((resolve) => setImmediate(() => setImmediate(resolve))),
  random: Math.random,
  makeId: () => randomBytes(12).toString('hex'),
  warn: (message) => process.emitWarning(message, 'LogboomWarning'),
};
