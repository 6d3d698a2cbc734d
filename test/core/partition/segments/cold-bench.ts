/** A cold cache on real files, with a clock that the test moves, before a repository in memory. */
import { createHash } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { readdirSync, statSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import {
  ColdCache,
  uncachedOptions,
  type ColdOptions,
} from '../../../../src/core/partition/segments/cold/cold-cache.js';
import { ColdReads } from '../../../../src/core/partition/segments/cold/cold-reads.js';
import type { RemoteSegments } from '../../../../src/core/partition/segments/remote-segments.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import type { Disk } from '../../../../src/lib/base/ports/disk.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../../../src/lib/base/ports/metrics.js';
import type { PlacedSegment } from '../../../../src/lib/base/ports/segment-codec.js';
import { nodeDisk } from '../../../../src/lib/platform/node-disk.js';
import { DiskSpace } from '../../../../src/core/disk-space/disk-space.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';

export const { signal } = new AbortController();
setMaxListeners(0, signal);

export class ColdBench {
  readonly clock = new ManualClock();
  /** A test may replace its methods. */
  readonly disk: Disk = { ...nodeDisk };
  readonly objects = new Map<number, Buffer>();
  readonly requests: { id: number; length: number }[] = [];
  readonly directory: string;
  readonly cache: ColdCache;
  readonly cold: ColdReads;
  readonly space: DiskSpace;
  inFlight = 0;
  inFlightMax = 0;
  /** What the gauge says. */
  countedBytes = 0;
  /** Requests wait for it. */
  delay: () => Promise<unknown> = nextTurn;
  /** Changes the answers to requests for a range. */
  garble = (bytes: Buffer): Buffer => bytes;

  static async open(options: Partial<ColdOptions>, parent?: string): Promise<ColdBench> {
    return new ColdBench(options, parent ?? (await temporaryDirectory()));
  }

  private constructor(options: Partial<ColdOptions>, parent: string) {
    this.directory = `${parent}/cold-cache`;
    const metrics = { ...noMetrics, gauge: () => ({ set: (bytes: number) => void (this.countedBytes = bytes) }) };
    const environment = { clock: this.clock, disk: this.disk, logger: noLogger, metrics };
    this.space = new DiskSpace(environment, parent, { cache: 200 * 4096, index: 100 * 4096 });
    this.cache = new ColdCache(environment, this.space, { ...uncachedOptions, ...options }, this.directory);
    const remote: RemoteSegments = {
      holds: () => true,
      readRange: async ({ id }, offset, length) => this.garble(await this.#get(id, offset, length)),
      readWhole: ({ id, fileBytes }) => this.#get(id, 0, fileBytes),
      isKept: async () => true,
      unavailable: (_, problem) => new LogboomError('REPOSITORY_UNAVAILABLE', problem),
      lost: new Map(),
    };
    this.cold = new ColdReads(this.cache, 1, () => remote);
    onTestFinished(() => this.cache.stop());
  }

  /** @param content or its size */
  put(id: number, content: Buffer | number): PlacedSegment {
    const bytes =
      typeof content === 'number'
        ? createHash('shake128', { outputLength: content }).update(`${id}`).digest()
        : content;
    this.objects.set(id, bytes);
    const sha256 = createHash('sha256').update(bytes).digest('hex');
    return { id, sha256, fileBytes: bytes.length, streamId: 1, sealLsn: id, fromSeq: id - 1, toSeq: id };
  }

  /** Answers how many requests it took. @throws if the bytes are wrong */
  async read(segment: PlacedSegment, offset: number, length: number, isIndex = false): Promise<number> {
    const usage = { requests: 0, bytes: 0, cachedBytes: 0 };
    const [bytes] = await this.cold.ranges(segment, [{ offset, length }], { isIndex, signal, usage });
    const right = this.objects.get(segment.id)!.subarray(offset, offset + length);
    if (!right.equals(bytes!)) throw new Error('the bytes are wrong');
    return usage.requests;
  }

  get names(): string[] {
    return statSync(this.directory, { throwIfNoEntry: false }) ? readdirSync(this.directory) : [];
  }

  get bytesOnDisk(): number {
    const sizeOf = (name: string) => statSync(`${this.directory}/${name}`, { throwIfNoEntry: false })?.size ?? 0;
    return this.names.reduce((sum, name) => sum + sizeOf(name), 0);
  }

  async #get(id: number, offset: number, length: number): Promise<Buffer> {
    this.requests.push({ id, length });
    this.inFlightMax = Math.max(this.inFlightMax, (this.inFlight += 1));
    await this.delay().finally(() => (this.inFlight -= 1));
    return Buffer.from(this.objects.get(id)!.subarray(offset, offset + length));
  }
}
