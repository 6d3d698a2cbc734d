/** Senders drop a request after 403 or 404, and so would lose the lines that come before their topic or their grant. */
import { isLogboomError, type LogboomError } from '../../../../lib/base/errors.js';
import { HttpError } from './errors.js';

export const isNotThereYet = (error: unknown): error is LogboomError =>
  isLogboomError(error, 'PERMISSION_DENIED') || isLogboomError(error, 'STREAM_NOT_FOUND');

/** Gives the error of a missing topic or grant the status after which senders keep their lines. Its reason stays. */
export function asRetryable(error: unknown): unknown {
  if (!isNotThereYet(error)) return error;
  const message = `${error.message.replace(/\.$/, '')}; send again when the topic and its grant exist`;
  return new HttpError(429, error.reason, message, error.facts);
}

export function withRetryableErrors<Request>(
  handle: (request: Request) => Promise<void>,
): (request: Request) => Promise<void> {
  return (request) =>
    handle(request).catch((error: unknown) => {
      throw asRetryable(error);
    });
}
