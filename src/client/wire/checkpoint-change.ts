import type { checkpointChange } from '../../lib/proto/hot-messages.js';
import type { MessageValue } from '../../lib/proto/schema.js';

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

/** Returns a message that shares no memory with the argument. */
export function changeMessage({ version, set = [], remove = [] }: CheckpointChange): CheckpointChangeMessage {
  return { version, set: Array.from(set, ([key, value]) => ({ key, value: Buffer.from(value) })), remove: [...remove] };
}
