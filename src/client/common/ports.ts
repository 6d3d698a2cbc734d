/** What a client stands on besides its options: time, connections, compression. The simulator has its own. */
import { randomBytes } from 'node:crypto';
import { timerMsMax } from '../../lib/async/deadlines.js';
import type { Clock, Timer } from '../../lib/base/ports/clock.js';
import type { Compressor } from '../../lib/base/ports/compressor.js';
import { makeGrpcClient } from './channels.js';
import type { MakeGrpcClient } from './channels.js';
import { ClientZstd } from '../../lib/zstd/client-zstd.js';

export interface ClientClock extends Clock {
  /** As `setTimer`, for what somebody waits for: a pending one keeps the process alive. */
  setAwaitedTimer(delayMs: number, callback: () => void): Timer;
}

export interface ClientCompressor extends Compressor {
  /** Resolves when {@link compressNow} answers for what is small enough. */
  load(): Promise<void>;
  compressNow(bytes: Uint8Array): Uint8Array | undefined;
  close(): void;
}

export interface ClientPorts {
  readonly clock: ClientClock;
  readonly makeGrpcClient: MakeGrpcClient;
  readonly makeCompressor: () => ClientCompressor;
  /** Runs something at the end of this turn of the event loop, behind all promise reactions. */
  readonly endTurn: (callback: () => void) => void;
  /** Resolves when calls that were made so far have had their turn to leave for the network. */
  readonly letSend: () => Promise<void>;
  /** In [0, 1). */
  readonly random: () => number;
  /** Something that nobody else has, of letters and digits. */
  readonly makeId: () => string;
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
  endTurn: (callback) => queueMicrotask(() => process.nextTick(callback)),
  // HTTP/2 writes before the immediates of the turn in which it was given something, and grpc-js may take a turn to give it.
  letSend: () => new Promise((resolve) => setImmediate(() => setImmediate(resolve))),
  random: Math.random,
  makeId: () => randomBytes(12).toString('hex'),
};
