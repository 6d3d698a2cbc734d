/** Maps the errors of Google Cloud Storage to the error codes of the object store port. */
import { Refusal, type RefusalMeaning } from './http-bucket.js';
import { documentOf, type HttpResponse } from './http.js';

const bucketAdvice = 'create the bucket first, or correct its name in the URL; Logboom does not create it';
const roleAdvice =
  'the account needs the role roles/storage.objectUser on the bucket, and a token whose scope may write';

export function gcsRefusal(response: HttpResponse): Refusal {
  const { error } = documentOf<{ error: { message?: string; errors?: { reason?: string }[] } }>(response);
  // The error response to a download is plain text, not JSON.
  const said = error?.message ?? new TextDecoder().decode(response.body?.subarray(0, 300)).trim();
  return new Refusal(response.status, said, meaningOf(response.status, error?.errors?.[0]?.reason ?? '', said));
}

function meaningOf(status: number, reason: string, said: string): RefusalMeaning {
  if (status === 404 && /bucket does not exist/i.test(said))
    return { code: 'INVALID', isTransient: false, advice: bucketAdvice };
  if (status === 404) return { code: 'NOT_FOUND', isTransient: false };
  if (status === 429 || status === 503 || /rateLimitExceeded/i.test(reason))
    return { code: 'UNAVAILABLE', isTransient: true, isThrottled: true };
  // A 400 that mentions CRC32C means that the upload was damaged in transit.
  if (status >= 500 || status === 408 || status === 409 || (status === 400 && /CRC32C/i.test(said)))
    return { code: 'UNAVAILABLE', isTransient: true };
  if (status === 401) return { code: 'DENIED', isTransient: false };
  if (status === 403) return { code: 'DENIED', isTransient: false, advice: roleAdvice };
  return { code: 'INVALID', isTransient: false };
}
