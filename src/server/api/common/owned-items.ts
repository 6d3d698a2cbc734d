/** The contract between src/services/owners and the services whose entries have owners. */
import { isDeepStrictEqual } from 'node:util';
import { LogboomError } from '../../../lib/base/errors.js';
import type { SystemStream } from '../../../lib/base/shards.js';
import type { Watched } from '../../auth/watching.js';

export interface OwnedItem {
  readonly kind: string;
  /** The service finds the item by this key. */
  readonly key: string;
  readonly name: string;
  readonly owner: string;
  /** The topics that it names exactly. */
  readonly topics: readonly string[];
  /**
   * The item's query names topics by these patterns, such as `shop-*`. An empty list is left out, because a node of 0.4.0
   * does not know the field, and returns the item without it.
   */
  readonly patterns?: readonly string[] | undefined;
  /** Whether it also reads whatever else its owner may read. */
  readonly isOpen: boolean;
}

export function watchedByAll(parts: readonly Watched[]): Pick<OwnedItem, 'topics' | 'patterns' | 'isOpen'> {
  const patterns = [...new Set(parts.flatMap((part) => part.patterns ?? []))];
  return {
    topics: [...new Set(parts.flatMap(({ topics }) => topics))],
    ...(patterns.length > 0 && { patterns }),
    isOpen: parts.some(({ isOpen }) => isOpen),
  };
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
