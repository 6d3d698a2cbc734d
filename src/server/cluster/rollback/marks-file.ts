/** `marks.json` in the data directory: this disk's mark, the newest mark of each peer, a rollback in progress, and old ends of logs. */
import * as z from 'zod';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { isDiskError } from '../../../lib/base/ports/disk.js';
import { readChecksummedJson, writeChecksummedJson } from '../../../lib/platform/checksummed-json.js';
import type { Environment } from '../../../lib/base/ports/environment.js';

/** A peer that was away for more of this node's runs can no longer be a witness. */
const runsKept = 32;

/** A run begins when the node first votes or replicates after a start, or after it has lost a connection. */
const runSchema = z.object({
  number: z.int(),
  /** The random token tells apart two runs that began on copies of one disk. */
  token: z.int(),
  /** The count rises while the process goes on voting or storing entries. */
  count: z.int(),
});

export const markSchema = z.object({
  /** The node raises the epoch when it has dealt with a rollback, which makes all earlier marks void. */
  epoch: z.int(),
  runs: z.array(runSchema),
});

/**
 * A disk's mark says how far its node has come. The node syncs each mark before it tells its peers, so a crash never
 * leaves a disk behind a mark that a peer has seen. Only a disk that went back in time is.
 */
export type DiskMark = z.infer<typeof markSchema>;

export const emptyMark: DiskMark = { epoch: 0, runs: [] };

export function advanced({ epoch, runs }: DiskMark, token: number): DiskMark {
  const last = runs.at(-1);
  if (last?.token === token) return { epoch, runs: runs.with(-1, { ...last, count: last.count + 1 }) };
  return { epoch, runs: [...runs, { number: (last?.number ?? 0) + 1, token, count: 1 }].slice(-runsKept) };
}

/** Whether `seen` is `mark` or lies in its past. */
export function covers(mark: DiskMark, seen: DiskMark): boolean {
  if (mark.epoch !== seen.epoch) return mark.epoch > seen.epoch;
  const last = seen.runs.at(-1);
  if (last === undefined || last.number < (mark.runs[0]?.number ?? 0)) return true;
  return mark.runs.some(({ token, count }) => token === last.token && count >= last.count);
}

/** Whether a disk that does not cover `seen` has already had another run since it went back. */
export function hasForked(mark: DiskMark, seen: DiskMark): boolean {
  const last = mark.runs.at(-1);
  if (last === undefined || mark.epoch !== seen.epoch || last.number < (seen.runs[0]?.number ?? 0)) return false;
  return !seen.runs.some(({ token }) => token === last.token);
}

const formatVersion = 1;
const advice = 'The node goes on without it, and is rebuilt if a peer has seen its marks';

const rollbackSchema = z.object({
  /** The node that has seen a later state of this one. */
  witness: z.int(),
  /** The version of the witness's table. An older table may not show which groups can do without this node. */
  tableVersion: z.int(),
  /** The highest epoch that a witness has seen. */
  epoch: z.int(),
  /** A partition's replicas up to this id must be rebuilt. The field is absent until a peer has sent a current table. */
  oldReplicas: z.record(z.string(), z.int()).optional(),
});

export const logEndSchema = z.object({ lsn: z.int(), term: z.int() });
/** The keys are the ids of partitions. */
const logEndsSchema = z.record(z.string(), logEndSchema);

const contentSchema = z.object({
  own: markSchema,
  peers: z.record(z.string(), z.object({ incarnation: z.string(), mark: markSchema })),
  rollback: rollbackSchema.optional(),
  /** Where the logs ended at the first start that the repository has not answered for yet. */
  unchecked: logEndsSchema.optional(),
  /** The streams of these partitions need new epochs, which are cut at these ends. */
  owed: logEndsSchema.optional(),
});

export type Rollback = z.infer<typeof rollbackSchema>;
export type LogEnds = z.infer<typeof logEndsSchema>;
type Content = Readonly<z.infer<typeof contentSchema>>;
type Parts = Pick<Environment, 'disk' | 'crc32' | 'logger'>;

export class MarksFile {
  readonly #parts: Parts;
  readonly #path: string;
  readonly #writing = new Semaphore(1);
  #content: Content = { own: emptyMark, peers: {} };
  #isSaved = true;
  #synced: DiskMark | undefined;

  constructor(parts: Parts, directory: string) {
    this.#parts = parts;
    this.#path = `${directory}/marks.json`;
  }

  /** The content includes changes that are not saved yet. */
  get content(): Content {
    return this.#content;
  }

  /** The last own mark that this process has synced. One that it has only read may still be lost with the power. */
  get synced(): DiskMark | undefined {
    return this.#synced;
  }

  /** @throws LogboomError DATA_DIRECTORY_MISMATCH for a newer format */
  async load(): Promise<void> {
    try {
      const fields = await readChecksummedJson(this.#parts, this.#path, { versionMax: formatVersion, advice });
      if (fields !== undefined) this.#content = contentSchema.parse(fields);
    } catch (error) {
      if (!isLogboomError(error, 'DATA_CORRUPT')) throw error;
      this.#parts.logger.error('the marks of the data directory cannot be read', { error });
    }
  }

  change(changes: Partial<Content>): void {
    this.#content = { ...this.#content, ...changes };
    this.#isSaved = false;
  }

  /** A full or failing disk is reported elsewhere, and the next call tries again. */
  save(): Promise<void> {
    return this.#writing.run(async () => {
      if (this.#isSaved) return;
      const content = this.#content;
      const { own, peers, rollback, unchecked, owed } = content;
      try {
        await writeChecksummedJson(this.#parts, this.#path, {
          formatVersion,
          own,
          peers,
          ...(rollback && { rollback }),
          ...(unchecked && { unchecked }),
          ...(owed && { owed }),
        });
        this.#synced = own;
        this.#isSaved = this.#content === content;
      } catch (error) {
        if (!isDiskError(error)) throw error;
        this.#parts.logger.debug('the marks of the data directory were not saved', { error });
      }
    });
  }
}
