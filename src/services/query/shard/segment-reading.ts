/** Runs tasks on one segment, wherever it is. For one in the repository, it fetches what a task lacks and runs it again. */
import type { ColdUsage } from '../../../lib/base/ports/segment-codec.js';
import type { Segment, SegmentIndex } from '../common/segments.js';
import type { ArchivedFile, LocalShard } from '../common/shard-search.js';
import type { Fetched, Lack, Unread } from '../segment/fetched-bytes.js';

export interface ReadingParts {
  readonly shard: Pick<LocalShard, 'archivedAt'>;
  readonly index: Pick<SegmentIndex, 'discard'>;
  readonly signal: AbortSignal;
  readonly usage?: ColdUsage | undefined;
  /** Called before each wait for the repository. */
  readonly onRemote?: (() => void) | undefined;
}

/** A reading reserves its whole file before it fetches any of it, so none waits for memory while it holds some. */
const reservedBytesMin = 2 ** 20;

/** Undefined also when an erasure has put another file in its place. */
export function archivedFileOf(shard: ReadingParts['shard'], segment: Segment): ArchivedFile | undefined {
  const file = segment.ordinal === undefined ? undefined : shard.archivedAt(segment.toSeq - 1);
  return file?.path === segment.path ? file : undefined;
}

export class SegmentReading {
  readonly #parts: ReadingParts;
  readonly #segment: Segment;
  /** Undefined while the local file is read. */
  #file: ArchivedFile | undefined;
  #ranges: Fetched['ranges'] = [];
  #release: (() => void) | undefined;
  #isMended = false;

  /** @param hasFailed whether the local file could not be read */
  constructor(parts: ReadingParts, segment: Segment, hasFailed = false) {
    const file = archivedFileOf(parts.shard, segment);
    this.#parts = parts;
    this.#segment = segment;
    this.#file = hasFailed || file?.isLocal === false ? file : undefined;
  }

  /**
   * Undefined if the segment cannot be read by its columns, or retention has deleted it.
   *
   * @param lack what an earlier task has asked for
   * @throws LogboomError REPOSITORY_UNAVAILABLE, DATA_CORRUPT; the signal's reason; as `task`
   */
  async run<Output extends { readonly type: 'searched' | 'read' | 'textless' } | Unread>(
    task: (fetched: Fetched | undefined) => Promise<Output>,
    lack?: Lack,
  ): Promise<Exclude<Output, Unread> | undefined> {
    try {
      if (lack !== undefined) await this.#fetch(lack);
      for (;;) {
        const output = await task(this.#file && { fileBytes: this.#file.fileBytes, ranges: this.#ranges });
        if (output.type === 'lacking') await this.#fetch(output.lack);
        else if (output.type !== 'unreadable') return output as Exclude<Output, Unread>;
        else if (!(await this.#recover())) return undefined;
      }
    } catch (error) {
      this.#parts.signal.throwIfAborted();
      if (this.#file !== undefined && archivedFileOf(this.#parts.shard, this.#segment) === undefined) return undefined;
      throw error;
    }
  }

  close(): void {
    this.#ranges = [];
    this.#release?.();
  }

  async #fetch({ ranges, isIndex }: Lack): Promise<void> {
    const { signal, usage, onRemote } = this.#parts;
    const file = this.#file as ArchivedFile;
    signal.throwIfAborted();
    onRemote?.();
    this.#release ??= await file.reserve(Math.max(reservedBytesMin, file.fileBytes), signal);
    const answers = await file.ranges(ranges, { isIndex, signal, usage });
    // A view would be copied to a thread with all of its buffer. An answer that is too short fails its checksum.
    const added = ranges.map(({ offset, length }, at) => {
      const bytes = new Uint8Array(length);
      bytes.set((answers[at] as Uint8Array).subarray(0, length));
      return { offset, bytes: bytes.buffer };
    });
    this.#ranges = this.#ranges.concat(added);
  }

  /** False if another try would fail too. */
  async #recover(): Promise<boolean> {
    const { shard, index, signal } = this.#parts;
    if (this.#file === undefined) {
      index.discard(this.#segment);
      this.#file = archivedFileOf(shard, this.#segment);
      return this.#file !== undefined;
    }
    if (this.#isMended) return false;
    this.#isMended = true;
    this.#ranges = [];
    await this.#file.mend(signal);
    return true;
  }
}
