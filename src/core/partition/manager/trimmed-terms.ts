/**
 * Remembers where the terms began in the trimmed part of each log: `partitions/terms.json`. A replica that returns after a
 * trim learns from this whether the group has replaced its committed entries. A lost row only weakens that check.
 */
import { Semaphore } from '../../../lib/async/semaphore.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { firstIndexWhere } from '../../../lib/base/binary-search.js';
import type { PartitionLog } from '../../wal/index.js';
import { readReplicaRows, writeReplicaRows, type ReplicaFileParts } from './replica-file.js';

type TermStart = Readonly<Record<'partition' | 'replica' | 'lsn' | 'term', number>>;

const termsKept = 32;

export class TrimmedTerms {
  readonly #file: ReplicaFileParts;
  readonly #writing = new Semaphore(1);
  /** The rows of each partition ascend. */
  #rows: readonly TermStart[];
  #isSaved = true;

  private constructor(file: ReplicaFileParts, rows: readonly TermStart[]) {
    this.#file = file;
    this.#rows = rows;
  }

  /** @param directory absolute; the parent of all replica directories */
  static async load({ disk, crc32, logger }: Environment, directory: string): Promise<TrimmedTerms> {
    const file = { disk, crc32, path: `${directory}/terms.json` };
    const rows = await readReplicaRows(file, 'terms').catch((error: unknown) => {
      if (!isLogboomError(error, 'DATA_CORRUPT')) throw error;
      logger.warn('ignoring a damaged list of trimmed terms', { file: file.path });
      return [];
    });
    return new TrimmedTerms(file, rows as readonly TermStart[]);
  }

  /** Returns the lowest term that the trimmed entry can have had. */
  lowerBound(log: PartitionLog, lsn: Lsn): number {
    return this.#startsOf(log).findLast((start) => start.lsn <= lsn)?.term ?? 0;
  }

  beforeTrim(log: PartitionLog, trimPoint: Lsn): void {
    const termAt = (lsn: number): number => log.termAt(asLsn(lsn)) ?? 0;
    if (termAt(log.trimPoint) === termAt(trimPoint)) return;
    const partition = log.partitionId;
    // A crash may have undone an earlier trim, whose rows are then found again.
    const starts = this.#startsOf(log).filter(({ lsn }) => lsn <= log.trimPoint);
    for (let lsn: number = log.trimPoint; termAt(lsn) < termAt(trimPoint);) {
      const from = lsn;
      lsn += firstIndexWhere(trimPoint - from, (offset) => termAt(from + offset) > termAt(from));
      starts.push({ partition, replica: log.recovered.replicaId, lsn, term: termAt(lsn) });
    }
    this.#rows = [...this.#rows.filter((row) => row.partition !== partition), ...starts.slice(-termsKept)];
    this.#isSaved = false;
  }

  /** Writes any new rows. If that fails, the next call tries again. */
  async save(): Promise<void> {
    if (this.#isSaved) return;
    this.#isSaved = true;
    await this.#writing
      .run(() => writeReplicaRows(this.#file, 'terms', this.#rows))
      .catch(() => (this.#isSaved = false));
  }

  async stop(): Promise<void> {
    await this.#writing.drained();
    await this.save();
  }

  #startsOf({ partitionId, recovered }: PartitionLog): TermStart[] {
    return this.#rows.filter(({ partition, replica }) => partition === partitionId && replica === recovered.replicaId);
  }
}
