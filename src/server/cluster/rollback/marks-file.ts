/** `marks.json` in the data directory: this disk's mark, the newest mark of each peer, a rollback in progress, and old ends of logs. */
import * as z from 'zod';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { isDiskError } from '../../../lib/base/ports/disk.js';
import { readChecksummedJson, writeChecksummedJson } from '../../../lib/platform/checksummed-json.js';
import { emptyMark, markSchema, type DiskMark } from './disk-mark.js';
import type { Environment } from '../../../lib/base/ports/environment.js';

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
