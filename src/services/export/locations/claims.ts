/** A claim reserves the range that begins at a seq. Its name has no end, so of all writers of a location only one gets it. */
import { isObjectStoreError, type ObjectStore } from '../../../core/object-store/index.js';
import { fingerprintSchema, type Fingerprint } from '../common/state.js';
import { unusable } from './stores.js';

const claimBytesMax = 4096;

/** A claim describes the last record of its range. Returns false if the range was claimed before. */
export async function putClaim(
  store: ObjectStore,
  name: string,
  claim: Fingerprint,
  signal: AbortSignal,
): Promise<boolean> {
  return (await store.putIfAbsent(name, [Buffer.from(`${JSON.stringify(claim)}\n`)], { signal })) === 'created';
}

/** @throws ObjectStoreError; LogboomError EXPORT_LOCATION_UNUSABLE */
export async function readClaim(
  store: ObjectStore,
  name: string,
  signal: AbortSignal,
): Promise<Fingerprint | undefined> {
  let bytes: Uint8Array;
  try {
    bytes = await store.get(name, { bytesMax: claimBytesMax, signal });
  } catch (error) {
    if (isObjectStoreError(error, 'NOT_FOUND')) return undefined;
    throw error;
  }
  try {
    return fingerprintSchema.parse(JSON.parse(new TextDecoder().decode(bytes)));
  } catch {
    throw unusable(`${name} at ${store.description} is damaged; move it out of the location`);
  }
}
