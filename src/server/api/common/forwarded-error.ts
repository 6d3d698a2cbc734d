import { errorRegistry, LogboomError, type Reason } from '../../../lib/base/errors.js';
import type { ErrorInfo } from '../../../lib/proto/status.js';

/** The status of a failed call, as it came from the network. */
export interface RemoteStatus {
  readonly code: number;
  readonly message: string;
  /** An encoded google.rpc.Status. */
  readonly details: Buffer | undefined;
}

/** A newer node may respond with a reason that this build does not know. */
export const knownReason = (reason: string | undefined): Reason =>
  reason !== undefined && Object.hasOwn(errorRegistry, reason) ? (reason as Reason) : 'INTERNAL';

/** The error of another node. It keeps the status, so that gRPC can pass it on as it came. */
export class ForwardedError extends LogboomError {
  readonly remoteStatus: RemoteStatus;

  constructor(remoteStatus: RemoteStatus, info: ErrorInfo | undefined) {
    const retryAfterMs = info?.retryAfterMs;
    super(knownReason(info?.reason), remoteStatus.message, {
      facts: info?.facts ?? {},
      ...(retryAfterMs === undefined ? {} : { retryAfterMs }),
    });
    this.remoteStatus = remoteStatus;
  }
}
