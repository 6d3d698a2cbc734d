import type { checkpointChange } from '../../lib/proto/hot-messages.js';
import type { MessageValue } from '../../lib/proto/schema.js';
import { bytesOrTextOf, wrongType } from './input.js';

/** The changes to a producer's checkpoint. A key may be named once. */
export interface CheckpointEdit {
  /** The entries to set, for example as a `Map`. A string is stored as UTF-8; bytes are copied at once. */
  readonly set?: Iterable<readonly [key: string, value: string | Uint8Array]> | undefined;
  readonly remove?: Iterable<string> | undefined;
}

export interface CheckpointChange extends CheckpointEdit {
  /** The checkpoint's version after this change: one above the present one, which is 0 at first. */
  readonly version: number;
}

export type CheckpointChangeMessage = MessageValue<typeof checkpointChange>;

/** Returns a message that shares no memory with the argument. @throws TypeError */
export function changeMessage({ version, set = [], remove = [] }: CheckpointChange): CheckpointChangeMessage {
  const entries = itemsOf(set, 'checkpoint.set').map((entry) => {
    const [key, value] = itemsOf(entry, 'an entry of checkpoint.set');
    const name = checkedKey(key);
    return { key: name, value: bytesOrTextOf(value, `the checkpoint's value of "${name}"`) };
  });
  return { version, set: entries, remove: itemsOf(remove, 'checkpoint.remove').map(checkedKey) };
}

/** `Array.from` alone would find nothing in a plain object, and single characters in a string. */
function itemsOf<Item>(items: Iterable<Item>, field: string): Item[] {
  if (typeof items === 'object' && items !== null && Symbol.iterator in items) return Array.from(items);
  throw wrongType(field, 'an array or another iterable', items);
}

function checkedKey(key: unknown): string {
  if (typeof key === 'string') return key;
  throw wrongType('a key of a checkpoint', 'a string', key);
}
