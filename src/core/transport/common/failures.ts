/** Converts failures of peer connections to LogboomErrors. */
import { isLogboomError, LogboomError, messageOf, type Reason } from '../../../lib/base/errors.js';
import { LinkFormatError } from './frame.js';

/** `not-sent` means that the request was certainly not executed. */
export type CallOutcome = 'not-sent' | 'unknown';

export function nodeUnreachable(detail: string, outcome: CallOutcome, cause?: unknown): LogboomError {
  return new LogboomError('NODE_UNREACHABLE', detail, {
    facts: { outcome },
    ...(cause === undefined ? {} : { cause }),
  });
}

/** Callers take UNIMPLEMENTED for an older release and do not ask again, so a node that is starting must not answer with it. */
export function missingMethod(name: string, isStarting = false): LogboomError {
  return isStarting
    ? nodeUnreachable(`the node is starting, and does not serve '${name}' yet`, 'not-sent')
    : new LogboomError('UNIMPLEMENTED', `this node has no peer method '${name}'`);
}

/** Converts any error from communication with another node to a LogboomError. */
export function linkFailure(error: unknown, outcome: CallOutcome): LogboomError {
  if (isLogboomError(error)) return error;
  if (error instanceof LinkFormatError) {
    return new LogboomError('LINK_CORRUPT', error.message, { facts: { fault: error.fault, outcome }, cause: error });
  }
  return nodeUnreachable(messageOf(error), outcome, error);
}

/** Transient failures, such as a broken connection or a peer that is shutting down. */
const transientReasons: readonly Reason[] = ['NODE_UNREACHABLE', 'LINK_CORRUPT', 'SHUTTING_DOWN', 'QUEUE_FULL'];

/** Whether one of the two nodes rejected the other. */
export function isRefusal({ reason }: LogboomError): boolean {
  return !transientReasons.includes(reason);
}

/**
 * Members call a joining node before it knows its cluster, so this refusal is a part of every healthy join. It deserves a
 * warning only once it has repeated.
 */
export const isPartOfJoin = ({ reason }: LogboomError, heldBack: number): boolean =>
  reason === 'CLUSTER_NOT_FORMED' && heldBack === 0;

export function tooLarge(what: string, bytesMax: number): LogboomError {
  return new LogboomError('MESSAGE_TOO_LARGE', `${what} exceeds its limit of ${bytesMax} bytes`, {
    facts: { bytesMax },
  });
}
