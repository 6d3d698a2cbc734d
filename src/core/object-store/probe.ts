/** Verifies that a store provides the put-if-absent on which its callers rely. */
import { nextIdentity, type Random } from '../../lib/base/ports/random.js';
import { ObjectStoreError, type ObjectOptions, type ObjectStore } from './types.js';

const racers = 4;
const conditionIgnored = 'a conditional write to an existing object succeeded, so the store ignores the condition';
export const defaultProbePrefix = 'logboom-probe/';

export const probeName = (random: Random, prefix: string = defaultProbePrefix): string =>
  `${prefix}${nextIdentity(random).toString(36)}${nextIdentity(random).toString(36)}`;

/**
 * Puts different contents under one random name below `prefix`: several concurrently, and then one more. The store must
 * return `created` at most once, refuse the last put, and keep the content. The probe then deletes its object.
 *
 * @throws ObjectStoreError INVALID if the store lacks put-if-absent, or any error of the store
 */
export async function probePutIfAbsent(
  store: ObjectStore,
  random: Random,
  options: ObjectOptions = {},
  prefix?: string,
): Promise<void> {
  const name = probeName(random, prefix);
  const contents = Array.from({ length: racers + 1 }, (_, index) => Uint8Array.of(1 + index));
  const put = (content: Uint8Array): Promise<'created' | 'exists'> => store.putIfAbsent(name, [content], options);
  try {
    const racing = contents.slice(0, racers).map(put);
    // A store may accept only one write per second to a name, which delays some puts. All must finish before the
    // deletion.
    await Promise.allSettled(racing);
    const outcomes = await Promise.all(racing);
    const created = outcomes.filter((outcome) => outcome === 'created').length;
    // Zero is valid: the winner's response may have been lost, and its retry then finds the object.
    if (created > 1)
      throw lacking(store, `${created} of ${racers} concurrent conditional writes to one name succeeded`);
    const before = await readBack(store, name, options);
    if ((await put(contents[racers] as Uint8Array)) !== 'exists') throw lacking(store, conditionIgnored);
    const after = await readBack(store, name, options);
    if (before !== after) throw lacking(store, 'a conditional write replaced an existing object');
    if (created === 1 && outcomes[before - 1] !== 'created')
      throw lacking(store, 'the object has the content of a write that was rejected');
  } catch (error) {
    await store.delete([name], options).catch(() => {});
    throw error;
  }
  // A failed deletion fails the probe, because garbage collection needs the permission to delete.
  await store.delete([name], options);
}

/** Puts one name twice, and deletes it. @throws ObjectStoreError as {@link probePutIfAbsent} */
export async function probeBriefly(
  store: ObjectStore,
  random: Random,
  options: ObjectOptions = {},
  prefix?: string,
): Promise<void> {
  const name = probeName(random, prefix);
  await store.putIfAbsent(name, [Uint8Array.of(1)], options);
  const outcome = await store.putIfAbsent(name, [Uint8Array.of(2)], options);
  if (outcome === 'exists') return store.delete([name], options);
  // An error of the cleanup must not hide the one that stops writes.
  await store.delete([name], options).catch(() => {});
  throw lacking(store, conditionIgnored);
}

async function readBack(store: ObjectStore, name: string, options: ObjectOptions): Promise<number> {
  const bytes = await store.get(name, { ...options, bytesMax: 1 });
  return bytes[0] ?? 0;
}

function lacking(store: ObjectStore, what: string): ObjectStoreError {
  return new ObjectStoreError(
    'INVALID',
    `${store.description} lacks put-if-absent, without which two writers could replace each other's snapshots: ${what}.`,
  );
}
