/** Decides which records chunks of an earlier snapshot to reuse, and which LSN ranges to read from the store. */
import { firstIndexWhere } from '../../../lib/base/binary-search.js';
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import { chunkRecordsEntryBytes } from '../format/chunk.js';
import type { RecordsChunk } from '../common/types.js';

/** Number and size of the values that live index entries point to. */
interface Live {
  entries: number;
  bytes: number;
}

export type RecordsStep =
  | { readonly reuse: RecordsChunk }
  /** Read the values with `from <= lsn < to`. `live` counts the live ones among them. */
  | { readonly from: Lsn; readonly to: Lsn; readonly live: Readonly<Live> };

/**
 * Decides which records chunks to reuse, from the live bytes in each chunk and in the gaps around them:
 *
 * - A chunk is reused if at least half of its bytes are live.
 * - A chunk below half the target size is instead merged with a neighbour that is also small, or is written anyway.
 *
 * So the last chunk, and chunks that retention has thinned, grow to full size. Each merge uploads less than half a
 * chunk again, and no chunk is rewritten indefinitely. Memory use is a few numbers per chunk.
 */
export class RecordsPlan {
  readonly #chunks: readonly RecordsChunk[];
  readonly #chunkBytes: number;
  readonly #endLsn: Lsn;
  /**
   * The elements alternate: gap 0, chunk 0, gap 1, ... gap n. The last gap holds the values written after the earlier
   * snapshot.
   */
  readonly #live: Live[];

  /**
   * @param chunks the earlier snapshot's usable chunks, ascending, at or below `lsn`
   * @param lsn LSN of the snapshot to be written
   * @param chunkBytes size at which a records chunk ends
   */
  constructor(chunks: readonly RecordsChunk[], lsn: Lsn, chunkBytes: number) {
    this.#chunks = chunks;
    this.#chunkBytes = chunkBytes;
    this.#endLsn = asLsn(lsn + 1);
    this.#live = Array.from({ length: 2 * chunks.length + 1 }, () => ({ entries: 0, bytes: 0 }));
  }

  /** A live index entry points to the value of this LSN. */
  countLive(lsn: Lsn, valueBytes: number): void {
    const live = this.#live[this.#elementOf(lsn)];
    if (live === undefined) return;
    live.entries += 1;
    live.bytes += chunkRecordsEntryBytes(valueBytes);
  }

  /** @param isOnlyLive a chunk is reused only if all of its values are live */
  steps(isOnlyLive = false): RecordsStep[] {
    const isRewritten = this.#rewritten(isOnlyLive);
    const steps: RecordsStep[] = [];
    let run: { from: Lsn; live: Live } | undefined;
    const endRun = (to: Lsn): void => {
      if (run !== undefined && run.live.entries > 0) steps.push({ from: run.from, to, live: run.live });
      run = undefined;
    };
    this.#live.forEach((live, element) => {
      const chunk = this.#chunkAt(element);
      if (chunk !== undefined && !isRewritten[element]) {
        endRun(chunk.firstLsn);
        steps.push({ reuse: chunk });
        return;
      }
      run ??= { from: this.#startOf(element), live: { entries: 0, bytes: 0 } };
      run.live.entries += live.entries;
      run.live.bytes += live.bytes;
    });
    endRun(this.#endLsn);
    return steps;
  }

  /** Whether the steps reuse a chunk that has values which are no longer live. */
  reusesDead(steps: readonly RecordsStep[]): boolean {
    const hasDead = ({ firstLsn, entries }: RecordsChunk): boolean =>
      (this.#live[this.#elementOf(firstLsn)]?.entries ?? 0) < entries;
    return steps.some((step) => 'reuse' in step && hasDead(step.reuse));
  }

  #rewritten(isOnlyLive: boolean): boolean[] {
    const isRewritten = this.#live.map(({ entries, bytes }, element) => {
      const chunk = this.#chunkAt(element);
      if (chunk === undefined) return entries > 0;
      // A chunk with fewer entries than the index expects is inconsistent, so it is rewritten too.
      return entries > chunk.entries || 2 * bytes < chunk.bytes || (isOnlyLive && entries < chunk.entries);
    });
    const withLive = [...this.#live.keys()].filter((element) => (this.#live[element]?.entries ?? 0) > 0);
    const isJoined = (element: number | undefined): boolean =>
      element !== undefined && (isRewritten[element] === true || this.#isSmall(element));
    const joined = withLive.filter(
      (element, at) => this.#isSmall(element) && (isJoined(withLive[at - 1]) || isJoined(withLive[at + 1])),
    );
    for (const element of joined) isRewritten[element] = true;
    return isRewritten;
  }

  #isSmall(element: number): boolean {
    const chunk = this.#chunkAt(element);
    return chunk !== undefined && chunk.bytes < this.#chunkBytes / 2;
  }

  #chunkAt(element: number): RecordsChunk | undefined {
    return element % 2 === 1 ? this.#chunks[(element - 1) / 2] : undefined;
  }

  #startOf(element: number): Lsn {
    const chunk = this.#chunkAt(element);
    if (chunk !== undefined) return chunk.firstLsn;
    const before = this.#chunkAt(element - 1);
    return asLsn(before === undefined ? 0 : before.lastLsn + 1);
  }

  #elementOf(lsn: Lsn): number {
    const at = firstIndexWhere(this.#chunks.length, (index) => (this.#chunks[index]?.lastLsn ?? 0) >= lsn);
    const chunk = this.#chunks[at];
    return chunk !== undefined && chunk.firstLsn <= lsn ? 2 * at + 1 : 2 * at;
  }
}
