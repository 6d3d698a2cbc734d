import { Metadata, type ServiceError } from '@grpc/grpc-js';
import { errorRegistry, type LogboomError } from '../../../lib/base/errors.js';
import {
  boundedText,
  decodeErrorInfo,
  encodeStatus,
  reasonTrailer,
  statusBytesMax,
  statusTrailer,
} from '../../../lib/proto/status.js';
import { ForwardedError } from '../../../server/api/for-protocols.js';

export function toServiceError(error: LogboomError): ServiceError {
  const metadata = new Metadata();
  if (error instanceof ForwardedError) {
    const { code, message, details: encoded } = error.remoteStatus;
    // A node of 0.1.0 may send a larger status than a client accepts.
    if (encoded) metadata.set(statusTrailer, encoded.length <= statusBytesMax ? encoded : encodeStatus(error));
    // The other node may be newer, and know a reason that this one does not.
    const reason = decodeErrorInfo(encoded)?.reason;
    if (reason !== undefined && /^\w{1,100}$/.test(reason)) metadata.set(reasonTrailer, reason);
    const details = boundedText(message);
    return Object.assign(new Error(details), { code, details, metadata });
  }
  metadata.set(statusTrailer, encodeStatus(error));
  metadata.set(reasonTrailer, error.reason);
  const details = boundedText(error.message);
  return Object.assign(new Error(details), { code: errorRegistry[error.reason].status, details, metadata });
}
