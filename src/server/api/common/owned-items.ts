/** The contract between src/services/owners and the services whose entries have owners. */
import { isDeepStrictEqual } from 'node:util';
import { LogboomError } from '../../../lib/base/errors.js';
import type { SystemStream } from '../../../lib/base/shards.js';

export interface OwnedItem {
  readonly kind: string;
  /** The service finds the item by this key. */
  readonly key: string;
  readonly name: string;
  readonly owner: string;
  /** The topics that it reads for its owner. A dashboard has none, because it reads for its viewer. */
  readonly topics: readonly string[];
  /** Whether it also reads whatever else its owner may read. */
  readonly isOpen: boolean;
}

/** The functions run on the leader of `stream`. */
export interface OwnedItems {
  readonly stream: SystemStream;
  list(signal: AbortSignal): Promise<OwnedItem[]>;
  /** Changes nothing but the owner. */
  give(item: OwnedItem, owner: string, signal: AbortSignal): Promise<void>;
}

/** The permissions were checked against the listed item, so they say nothing about one that has changed since. */
export function requireAsListed<Stored>(
  listed: OwnedItem,
  stored: Stored | undefined,
  itemOf: (stored: Stored) => OwnedItem,
): Stored {
  if (stored !== undefined && isDeepStrictEqual(itemOf(stored), listed)) return stored;
  throw new LogboomError(
    'INVALID_ARGUMENT',
    `${JSON.stringify(listed.name)} was changed or deleted meanwhile; try again`,
  );
}
