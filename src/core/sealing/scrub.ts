/**
 * Checks a replica's files against their hashes, slowly and continuously, so that damage is repaired before a reader
 * meets it.
 */
import { positionInCycle } from '../../lib/base/ports/clock.js';
import { replaceFile } from '../../lib/base/ports/disk.js';
import type { SealedSegment } from '../streams/index.js';
import type { Tiers } from './tiers.js';
import type { ReplicaSealingParts } from './types.js';

/**
 * These are fractions of the scrub interval. `scan` is the time between two scans for new and lost files, and `checks`
 * is the time for checking all files. Their sum is below 1, to leave a margin.
 */
const shares = { scan: 1 / 16, checks: 7 / 8 };

/** A listing finds deleted files. Its pause grows with their number, so that its cost for each second does not. */
const listing = { intervalsMin: 10, msPerFile: 10 };
/** One step passes over at most this many files that have gone, or are about to go. */
const skipsMax = 64;

export class Scrub {
  readonly #parts: ReplicaSealingParts;
  readonly #tiers: Pick<Tiers, 'isRemote'>;
  readonly #damage: DamageList;
  /** The ids of the files, in a ring. The least recently checked one is at `#nextAt`. */
  #queue = new Float64Array(0);
  #nextAt = 0;
  #scannedAtMs = Number.NEGATIVE_INFINITY;
  #listAtMs = 0;
  #checkedAtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: ReplicaSealingParts, tiers: Pick<Tiers, 'isRemote'>) {
    this.#parts = parts;
    this.#tiers = tiers;
    this.#damage = new DamageList(parts);
  }

  /** Checks one file, if that is due. @throws LogboomError while the replica cannot be read; DiskError */
  async step(): Promise<void> {
    try {
      await this.#damage.recall();
      await this.#checkNext();
    } finally {
      await this.#damage.store();
    }
  }

  async #checkNext(): Promise<void> {
    const { replica, environment, options } = this.#parts;
    if (replica.machine.segments.count === 0) return;
    const nowMs = environment.clock.monotonicMs();
    if (nowMs >= this.#scannedAtMs + shares.scan * options.scrubIntervalMs) await this.#scan();
    else if (nowMs >= this.#listAtMs) await this.#list();
    const dueMs = this.#checkedAtMs + (shares.checks * options.scrubIntervalMs) / Math.max(1, this.#queue.length);
    const segment = nowMs < dueMs ? undefined : this.#next();
    if (segment === undefined) return;
    // Count from the due time. Otherwise the wait for the next round would lengthen every pause.
    this.#checkedAtMs = Math.max(dueMs, nowMs - options.intervalMs);
    const { files } = replica.segments;
    if (!files.has(segment)) return;
    if ((await files.readChecked(segment)) !== undefined) this.#parts.metrics.count('scrubbedBytes', segment.fileBytes);
    // If one file is gone, others may be gone too.
    else await this.#scan();
  }

  async #scan(): Promise<void> {
    const { replica, environment, options } = this.#parts;
    this.#scannedAtMs = environment.clock.monotonicMs();
    const here = new Set(replica.segments.files.ids());
    const known = [...this.#queue.subarray(this.#nextAt), ...this.#queue.subarray(0, this.#nextAt)];
    const kept = known.filter((id) => here.delete(id));
    this.#queue = new Float64Array([...kept, ...here]);
    // The clock gives the start of the first pass, so that a node which is often restarted gets to all files.
    const passMs = Math.max(shares.checks * options.scrubIntervalMs, here.size * options.intervalMs);
    this.#nextAt = kept.length === 0 ? positionInCycle(environment.clock, passMs, here.size) : 0;
    await this.#list();
  }

  async #list(): Promise<void> {
    const { replica, environment, options } = this.#parts;
    const { files } = replica.segments;
    const pauseMs = Math.max(listing.intervalsMin * options.intervalMs, listing.msPerFile * files.ids().length);
    this.#listAtMs = environment.clock.monotonicMs() + pauseMs;
    await files.noteMissing((ids) => replica.machine.segments.withIds(ids));
  }

  #next(): SealedSegment | undefined {
    const { machine, segments } = this.#parts.replica;
    for (let tries = Math.min(skipsMax, this.#queue.length); tries > 0; tries -= 1) {
      const id = this.#queue[this.#nextAt] as number;
      this.#nextAt = (this.#nextAt + 1) % this.#queue.length;
      const segment = segments.files.hasId(id) ? machine.segments.byId(id) : undefined;
      if (segment !== undefined && !this.#tiers.isRemote(segment)) return segment;
    }
    return undefined;
  }
}

/**
 * Keeps the ids of a replica's damaged files on its disk, so that a start checks them first and does not take them for intact
 * until the scrub comes round. The list is only a hint: a wrong id costs one check.
 */
class DamageList {
  readonly #parts: ReplicaSealingParts;
  readonly #path: string;
  /** The ids from before the start that are not checked yet; undefined until the list is read. */
  #unchecked: Set<number> | undefined;
  /** The ids at the last successful `store`, joined by newlines; undefined if it is not known what the file holds. */
  #stored: string | undefined = '';

  constructor(parts: ReplicaSealingParts) {
    this.#parts = parts;
    this.#path = `${parts.replica.segments.files.directory}/damaged`;
  }

  /** Checks the files that were damaged before the start. @throws LogboomError while the replica cannot be read; DiskError */
  async recall(): Promise<void> {
    const { replica, signal } = this.#parts;
    const { files } = replica.segments;
    this.#unchecked ??= await this.#read();
    for (const id of this.#unchecked) {
      if (signal.aborted) return;
      const segment = replica.machine.segments.byId(id);
      // The id stays if the replay of the log has yet to reach the entry that seals the file.
      if (segment !== undefined || !files.hasId(id)) this.#unchecked.delete(id);
      // Each file gets one attempt. Otherwise one that cannot be opened would stop the scrub of all others.
      if (segment !== undefined) await files.readChecked(segment);
    }
  }

  /** Writes the list if it has changed. @throws DiskError */
  async store(): Promise<void> {
    const { disk } = this.#parts.environment;
    const { files } = this.#parts.replica.segments;
    if (this.#unchecked === undefined) return;
    const damaged = files.damaged.map(({ segment }) => segment);
    const known = [...this.#unchecked, ...damaged.map(({ id }) => id)].join('\n');
    if (known === this.#stored) return;
    const ids = [...this.#unchecked];
    // A start notices a missing file by itself.
    for (const segment of damaged) if (await disk.exists(files.pathOf(segment))) ids.push(segment.id);
    this.#stored = undefined;
    if (ids.length > 0) await replaceFile(disk, this.#path, Buffer.from(`${ids.join('\n')}\n`));
    else for (const path of [this.#path, this.#unfinishedPath]) await disk.removeTree(path);
    this.#stored = known;
  }

  /** An interrupted `replaceFile` leaves this file. */
  get #unfinishedPath(): string {
    return `${this.#path}.new`;
  }

  async #read(): Promise<Set<number>> {
    const { disk } = this.#parts.environment;
    if (!(await disk.exists(this.#path)) && !(await disk.exists(this.#unfinishedPath))) return new Set();
    this.#stored = undefined;
    // An unreadable list must not stop the scrub, which finds the same damage later.
    const bytes = await disk.readFile(this.#path).catch(() => new Uint8Array(0));
    return new Set(
      Buffer.from(bytes)
        .toString()
        .match(/\d{1,15}/g)
        ?.map(Number),
    );
  }
}
