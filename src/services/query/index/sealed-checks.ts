/** Notifies a replica of a sealed file that a search could not read, so that the file is repaired. */
import { basename, dirname } from 'node:path';
import type { StreamsReplica } from '../../../server/cluster/index.js';
import { Semaphore } from '../../../lib/async/semaphore.js';

export class SealedChecks {
  readonly #paths = new Set<string>();
  /** Checks run one at a time, because each holds a whole file in memory. */
  readonly #lock = new Semaphore(1);

  /**
   * Verifies the file's hash, which records any damage. A failed search is no proof: it may have run out of file
   * descriptors, or met a file that was just retired or replaced. An intact file that was marked as damaged would no
   * longer be searched.
   *
   * @throws LogboomError while the replica cannot be read; DiskError
   */
  async check(replicas: Iterable<StreamsReplica>, path: string): Promise<void> {
    const replica = [...replicas].find(({ segments }) => segments.files.directory === dirname(path));
    const sealed = replica?.machine.segments.byId(Number.parseInt(basename(path), 10));
    if (replica === undefined || sealed === undefined || this.#paths.has(path)) return;
    this.#paths.add(path);
    await this.#lock.run(() => replica.segments.files.readChecked(sealed)).finally(() => this.#paths.delete(path));
  }

  drained(): Promise<void> {
    return this.#lock.drained();
  }
}
