import { LogboomError } from '../../../lib/base/errors.js';
import type { ScanPage } from '../common/messages.js';

interface Scan {
  readonly pages: AsyncGenerator<ScanPage, void, void>;
  ahead: Promise<IteratorResult<ScanPage, void>> | undefined;
  /** The size of the scan's last page, which it keeps until the next one is requested. */
  keptBytes: number;
}

/** Open scans are limited, because DuckDB does not report when it abandons one, as it does at a LIMIT. */
const scansMax = 4096;
const keptBytesMax = 128 * 2 ** 20;
const readingAheadMax = 8;

/** The scans of one statement. Each loads its next page while the child decodes the last. */
export class Scans {
  readonly #scans = new Map<number, Scan>();
  #lastId = 0;
  #keptBytes = 0;

  /** @throws LogboomError QUERY_LIMIT_EXCEEDED */
  open(pages: Scan['pages']): number {
    if (this.#scans.size === scansMax) {
      const message = `The statement has begun more than ${scansMax} scans without finishing them. Simplify it.`;
      throw new LogboomError('QUERY_LIMIT_EXCEEDED', message, { facts: { limit: 'scans', max: scansMax } });
    }
    this.#scans.set(++this.#lastId, { pages, ahead: undefined, keptBytes: 0 });
    return this.#lastId;
  }

  /** @throws LogboomError QUERY_LIMIT_EXCEEDED */
  async next(id: number): Promise<ScanPage | undefined> {
    const scan = this.#scans.get(id);
    if (scan === undefined) throw new Error(`there is no scan ${id}`);
    const result = await (scan.ahead ?? scan.pages.next());
    this.#keptBytes -= scan.keptBytes;
    if (result.done === true) {
      this.#scans.delete(id);
      return undefined;
    }
    // SegmentFeed has its own limits for pages of columns.
    scan.keptBytes = 'batches' in result.value ? result.value.batches.length : 0;
    this.#keptBytes += scan.keptBytes;
    if (this.#keptBytes > keptBytesMax) {
      const message = `The statement has left so many scans unfinished, as a LIMIT does, that they keep over ${keptBytesMax} bytes. Split it.`;
      throw new LogboomError('QUERY_LIMIT_EXCEEDED', message, { facts: { limit: 'scanBytes', max: keptBytesMax } });
    }
    scan.ahead = this.#scans.size <= readingAheadMax ? scan.pages.next() : undefined;
    // A failed prefetch matters only if its page is requested.
    scan.ahead?.catch(() => {});
    return result.value;
  }

  close(): void {
    for (const { pages } of this.#scans.values()) pages.return().catch(() => {});
    this.#scans.clear();
  }
}
