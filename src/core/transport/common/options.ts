import { LogboomError } from '../../../lib/base/errors.js';
import { mib } from '../../../lib/base/units.js';

/** Limits and timeouts of peer connections, in bytes and milliseconds. */
export interface LinkOptions {
  /** The limit on Raft messages queued for a control connection, or for one partition on a data connection. More are dropped. */
  readonly queueMessagesMax: number;
  /** The limit on the encoded bytes of those messages. A single message may exceed it if the queue is empty, or on a data connection less than half full. */
  readonly queueBytesMax: number;
  /** On a control connection, a frame of messages ends at about this size; a larger message has a frame of its own. */
  readonly frameBytesTarget: number;
  /** Longer frames are refused. The limit must exceed the largest entry. */
  readonly frameBytesMax: number;
  /** The limit on bytes handed to a control connection and not yet taken by the kernel; one frame may exceed the limit. */
  readonly writeAheadBytes: number;
  /** How long a message with only a new commit LSN waits to share a frame with other messages to the same node. */
  readonly commitDelayMs: number;
  /** The flow-control window of one stream, which also bounds the bytes in flight on a data connection. */
  readonly streamWindowBytes: number;
  /** The flow-control window of all streams of a session together. */
  readonly sessionWindowBytes: number;
  /** The time allowed from the start of connecting until the peer responds to the handshake. */
  readonly connectTimeoutMs: number;
  readonly pingIntervalMs: number;
  /** Without a response to a ping for this long, a session is torn down. */
  readonly pingTimeoutMs: number;
  /** A connection that accepts no pending bytes for this long is torn down. */
  readonly stallTimeoutMs: number;
  readonly backoffMinMs: number;
  readonly backoffMaxMs: number;
  /** A link that lived this long starts over with the shortest backoff. */
  readonly stableAfterMs: number;
  /** An incoming session that has not authenticated as a member after this long is closed. */
  readonly handshakeTimeoutMs: number;
  /** The limit on incoming sessions. */
  readonly sessionsMax: number;
  /** The limit on calls in flight to one peer, and calls served per incoming session. */
  readonly callsMax: number;
  /** The limit on the request bytes of the calls in flight to one peer; a single call may exceed the limit. */
  readonly callBytesMax: number;
  /** The default deadline of a call. */
  readonly callDeadlineMs: number;
  /** The default size limit for a call's response. */
  readonly callResponseBytesMax: number;
  /** A refusal by the same peer is logged at most this often. */
  readonly refusalLogIntervalMs: number;
}

export const defaultLinkOptions: LinkOptions = {
  queueMessagesMax: 65_536,
  queueBytesMax: 32 * mib,
  frameBytesTarget: mib,
  frameBytesMax: 64 * mib,
  writeAheadBytes: 4 * mib,
  commitDelayMs: 1,
  streamWindowBytes: 8 * mib,
  sessionWindowBytes: 16 * mib,
  connectTimeoutMs: 3000,
  pingIntervalMs: 1000,
  pingTimeoutMs: 5000,
  stallTimeoutMs: 30_000,
  backoffMinMs: 50,
  backoffMaxMs: 2000,
  stableAfterMs: 5000,
  handshakeTimeoutMs: 10_000,
  sessionsMax: 1024,
  callsMax: 4096,
  callBytesMax: 64 * mib,
  callDeadlineMs: 10_000,
  callResponseBytesMax: 40 * mib,
  refusalLogIntervalMs: 30_000,
};

/**
 * Validates the options and fills in the defaults.
 *
 * @throws LogboomError CONFIGURATION_INVALID
 */
export function resolveLinkOptions(options: Partial<LinkOptions>): LinkOptions {
  const resolved = { ...defaultLinkOptions, ...options };
  const invalid = (message: string): never => {
    throw new LogboomError('CONFIGURATION_INVALID', `peer connections: ${message}`);
  };
  for (const [name, value] of Object.entries<number>({ ...resolved })) {
    if (!Number.isFinite(value) || value <= 0) invalid(`${name} is ${value}; it must be a positive number`);
  }
  const { streamWindowBytes, sessionWindowBytes, backoffMinMs, backoffMaxMs, frameBytesMax } = resolved;
  if (backoffMinMs > backoffMaxMs) invalid(`backoffMinMs, ${backoffMinMs}, exceeds backoffMaxMs, ${backoffMaxMs}`);
  if (frameBytesMax >= 2 ** 31) invalid(`frameBytesMax is ${frameBytesMax}; it must be below 2 GiB`);
  for (const [name, bytes] of Object.entries({ streamWindowBytes, sessionWindowBytes })) {
    if (!Number.isInteger(bytes) || bytes < 65_535 || bytes >= 2 ** 31) {
      invalid(`${name} is ${bytes}; it must be a whole number in [65535, 2^31)`);
    }
  }
  return resolved;
}
