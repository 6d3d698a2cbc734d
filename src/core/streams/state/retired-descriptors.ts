/**
 * The descriptors of retired segments that a replica's store still has. They are deleted with the groups of entries, and so in the
 * order of apply, because a recovery may write their keys again.
 */
import type { IndexWrite } from '../../../lib/base/state-machine.js';
import { segmentKey } from '../format/keys.js';

/** One group of entries carries this many deletions, so that a large stream delays no append. */
const deletionsMax = 1000;

export class RetiredDescriptors {
  /** The end seqs of each stream id. */
  readonly #waiting = new Map<number, number[]>();
  #urgent: { readonly streamId: number; readonly toSeq: number }[] = [];

  add(streamId: number, toSeq: number): void {
    if (this.#waiting.get(streamId)?.push(toSeq) === undefined) this.#waiting.set(streamId, [toSeq]);
  }

  /** Call this before the seqs from `fromSeq` on are used again. Their descriptors would look live, and so go with the present group. */
  makeRoom(streamId: number, fromSeq: number): void {
    const waiting = this.#waiting.get(streamId) ?? [];
    this.#waiting.delete(streamId);
    for (const seq of waiting) {
      if (seq <= fromSeq) this.add(streamId, seq);
      else this.#urgent.push({ streamId, toSeq: seq });
    }
  }

  /** A live descriptor has taken this key. */
  spare(streamId: number, toSeq: number): void {
    this.#urgent = this.#urgent.filter((other) => other.streamId !== streamId || other.toSeq !== toSeq);
  }

  takeWrites(): IndexWrite[] {
    const due = this.#urgent.splice(0);
    for (const [streamId, seqs] of this.#waiting) {
      if (due.length >= deletionsMax) break;
      for (const toSeq of seqs.splice(0, deletionsMax - due.length)) due.push({ streamId, toSeq });
      if (seqs.length === 0) this.#waiting.delete(streamId);
    }
    return due.map(({ streamId, toSeq }) => ({ key: segmentKey(streamId, toSeq), value: undefined }));
  }
}
