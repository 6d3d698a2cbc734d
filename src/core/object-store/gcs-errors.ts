/** Maps the errors of Google Cloud Storage to the error codes of the object store port. */
import { documentOf, type HttpAnswer } from './gcs-http.js';
import type { ObjectStoreErrorCode } from './types.js';

export interface GcsErrorMeaning {
  readonly code: ObjectStoreErrorCode;
  /** Whether the same request may succeed when it is sent again. */
  readonly passes: boolean;
  readonly isThrottled?: true;
  readonly advice?: string;
}

const bucketAdvice = 'create the bucket first, or correct its name in the URL; Logboom does not create it';
const roleAdvice =
  'the account needs the role roles/storage.objectUser on the bucket, and a token whose scope may write';

export class GcsRefusal extends Error {
  readonly status: number;
  readonly meaning: GcsErrorMeaning;

  constructor(answer: HttpAnswer) {
    const { error } = documentOf<{ error: { message?: string; errors?: { reason?: string }[] } }>(answer);
    // The error response to a download is plain text, not JSON.
    const said = error?.message ?? new TextDecoder().decode(answer.body?.subarray(0, 300)).trim();
    super(`${said} (HTTP ${answer.status})`.trim());
    this.status = answer.status;
    this.meaning = meaningOf(answer.status, error?.errors?.[0]?.reason ?? '', said);
  }
}

function meaningOf(status: number, reason: string, said: string): GcsErrorMeaning {
  if (status === 404 && /bucket does not exist/i.test(said))
    return { code: 'INVALID', passes: false, advice: bucketAdvice };
  if (status === 404) return { code: 'NOT_FOUND', passes: false };
  if (status === 429 || status === 503 || /rateLimitExceeded/i.test(reason))
    return { code: 'UNAVAILABLE', passes: true, isThrottled: true };
  // A 400 that mentions CRC32C means that the upload was damaged in transit.
  if (status >= 500 || status === 408 || status === 409 || (status === 400 && /CRC32C/i.test(said)))
    return { code: 'UNAVAILABLE', passes: true };
  if (status === 401) return { code: 'DENIED', passes: false };
  if (status === 403) return { code: 'DENIED', passes: false, advice: roleAdvice };
  return { code: 'INVALID', passes: false };
}
