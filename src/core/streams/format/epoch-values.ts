/** The value of the index database that is about epochs; the drawing is in docs/formats/streams.md. */
import { encodeUtf8 } from '../../../lib/base/bytes.js';
import { LayoutWriter, readLayout, textBytes } from '../../../lib/base/fixed-layout.js';
import type { StateReader } from '../../../lib/base/state-machine.js';
import { lastEpochsKey } from './keys.js';

const version = 1;

/** Tells a leader what its predecessors have done, so that one event begins one epoch. */
export interface LastEpochs {
  /** The entry by which all streams of the partition last had a new epoch; 0 if there is none. */
  readonly lsn: number;
  /** The last prefix in the repository that the partition has shared with another copy of the cluster, or an empty text. */
  readonly history: string;
}

export function encodeLastEpochsValue({ lsn, history }: LastEpochs): Uint8Array {
  const text = encodeUtf8(history);
  return new LayoutWriter(version, 9 + textBytes(text)).uint64(lsn).text(text).finish();
}

export function lastEpochsOf(state: Pick<StateReader, 'getIndex'>): LastEpochs {
  const bytes = state.getIndex(lastEpochsKey);
  if (bytes === undefined) return { lsn: 0, history: '' };
  return readLayout('last epochs', bytes, version, (reader) => ({ lsn: reader.uint64(), history: reader.text() }));
}
