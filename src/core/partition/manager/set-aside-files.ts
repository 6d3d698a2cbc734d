/** Finds the copies of a log or a state in the data directory that the node does not use. Only an operator may delete them. */
import { SingleFlight } from '../../../lib/async/background-jobs.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import { type Disk, syncIfThere } from '../../../lib/base/ports/disk.js';
import type { PurgeProgress } from '../../../lib/base/ports/purge.js';
import { isWalFile } from '../../wal/index.js';
import { salvageAdvice } from '../common/state-errors.js';

interface SetAside {
  readonly path: string;
  /** The id is undefined if the file may hold records of any partition. */
  readonly partitionId?: number;
}

export class SetAsideFiles {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #scanning = new SingleFlight();
  /** The files that the last scan found, or its error message. */
  #found: readonly SetAside[] | string | undefined;

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#directory = directory;
  }

  /** Discards the last result, and starts a new scan. */
  forget(): void {
    this.#found = undefined;
    this.#scan();
  }

  progress(partitions: ReadonlyMap<PartitionId, unknown>): PurgeProgress {
    const found = this.#found ?? 'the node is looking through its data directory';
    const waitsFor = typeof found === 'string' ? found : adviceOn(found, partitions);
    if (waitsFor !== '') this.#scan();
    return { isDone: waitsFor === '', waitsFor };
  }

  #scan(): void {
    void this.#scanning.run(async () => {
      this.#found = await this.#find().catch(
        (error: unknown) => `the data directory cannot be listed: ${String(error)}`,
      );
    });
  }

  async #find(): Promise<SetAside[]> {
    const directory = this.#directory;
    const names = await this.#disk.list(directory);
    const logs = names.filter((name) => /^wal[^a-z]/i.test(name));
    const segments = (await this.#disk.list(`${directory}/wal`)).filter(
      (name) => /\.wal/.test(name) && !isWalFile(name),
    );
    const states = names.includes('diverged') ? await this.#disk.list(`${directory}/diverged`) : [];
    // A power loss must not bring back files that the operator has just deleted.
    for (const folder of [`${directory}/diverged`, `${directory}/wal`, directory])
      await syncIfThere(this.#disk, folder);
    return [
      ...logs.map((name) => ({ path: `${directory}/${name}` })),
      ...segments.map((name) => ({ path: `${directory}/wal/${name}` })),
      ...states.map((name) => ({ path: `${directory}/diverged/${name}`, partitionId: Number.parseInt(name, 10) })),
    ];
  }
}

function adviceOn(found: readonly SetAside[], partitions: ReadonlyMap<number, unknown>): string {
  const paths = found.filter(({ partitionId }) => partitionId === undefined || partitions.has(partitionId));
  if (paths.length === 0) return '';
  const hint = paths.some(({ partitionId }) => partitionId !== undefined)
    ? ` (for a diverged state, ${salvageAdvice})`
    : '';
  return `files that were set aside may hold the records${hint}: check that you need nothing of them, and delete ${paths.map(({ path }) => path).join(', ')}`;
}
