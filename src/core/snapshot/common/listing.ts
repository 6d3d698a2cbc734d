import type { ObjectEntry, ObjectOptions, ObjectStore } from '../../object-store/types.js';
import { onObject } from './failures.js';

const defaultPageObjects = 1000;

/** The limit for a listing that wants only a part of a folder. */
export const smallPageObjects = ({ pageObjects = Infinity }: ObjectStore): number =>
  Math.min(pageObjects, defaultPageObjects);

/** All objects below a prefix, ascending, a page at a time. */
export async function* listAll(
  store: ObjectStore,
  prefix: string,
  options: ObjectOptions,
): AsyncGenerator<ObjectEntry, void> {
  const { pageObjects = defaultPageObjects } = store;
  let after: string | undefined;
  for (;;) {
    const page = await onObject(store, prefix, () =>
      store.list(prefix, { ...options, limit: pageObjects, ...(after === undefined ? {} : { after }) }),
    );
    yield* page;
    if (page.length < pageObjects) return;
    after = page.at(-1)?.name;
  }
}
