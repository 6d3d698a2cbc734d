/**
 * The interfaces between the syslog and Lumberjack listeners and the process that runs them, which is a node or an
 * agent.
 */
import type { LogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { Format } from '../../ingest/format.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { MessageOutput } from './fitting.js';
import type { ListenerTls } from './listener.js';

export interface ReceiverParts {
  readonly clock: Clock;
  readonly sink: ReceiverSink;
  readonly workers: Workers;
  readonly host: string;
  readonly port: number;
  /** The listener uses plain TCP if this is undefined. */
  readonly tls: ListenerTls | undefined;
  readonly connections: number;
  /** The time that a sender has to finish a message or window that it has begun. */
  readonly receiveTimeoutMs: number;
  readonly drainMs: number;
}

export interface ReceiverSink {
  /** The limit of a body, before and after decompression. */
  readonly bodyBytes: number;
  /** Whether a call of `reserve` is waiting. */
  readonly isMemoryAwaited: boolean;
  /** Reserves memory for a body that is being read. Resolves with the function that releases it. */
  reserve(bytes: number, signal: AbortSignal): Promise<() => void>;
  /** Resolves when the records are durable on a quorum. The sink reports a failure itself. */
  write<Options>(format: Format<Options, MessageOutput>, options: Options, body: Buffer): Promise<unknown>;
  /** Resolves when the rate limits allow the senders to continue. Returns undefined if they need not wait. */
  waitForRateLimit?(signal: AbortSignal): Promise<void> | undefined;
  /** Reports a connection that was closed for a fault. */
  refused(error: unknown, peer?: string): void;
  /** Reports messages that were received and will not be stored. */
  dropped(messages: number, bytes: number, error: LogboomError): void;
}
