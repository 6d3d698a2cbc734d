/** Tells a replica of a sealed file that a search could not read, so that the file is repaired. */
import { basename, dirname } from 'node:path';
import type { StreamsReplica } from '../../../server/cluster/common/partitions.js';
import { Semaphore } from '../../../lib/async/semaphore.js';

export class SealedChecks {
  readonly #paths = new Set<string>();
  /** A check holds its whole file in memory. */
  readonly #turn = new Semaphore(1);

  /**
   * The file is held against its hash, which notes the damage. A search also fails for lack of descriptors, or on a file that has
   * just been retired or replaced, and a sound file that is taken for damaged would be searched no more.
   *
   * @throws LogboomError while the replica cannot be read; DiskError
   */
  async check(replicas: Iterable<StreamsReplica>, path: string): Promise<void> {
    const replica = [...replicas].find(({ segments }) => segments.files.directory === dirname(path));
    const sealed = replica?.machine.segments.byId(Number.parseInt(basename(path), 10));
    if (replica === undefined || sealed === undefined || this.#paths.has(path)) return;
    this.#paths.add(path);
    await this.#turn.run(() => replica.segments.files.readChecked(sealed)).finally(() => this.#paths.delete(path));
  }

  drained(): Promise<void> {
    return this.#turn.drained();
  }
}
