/**
 * Keeps the state of every diverged replica in `diverged/` until an operator deletes it (safety rule "Committed entries are
 * kept"). It may be the only copy of acknowledged records.
 */
import { Semaphore } from '../../../lib/async/semaphore.js';
import { assert } from '../../../lib/base/assert.js';
import { invalidField, isLogboomError } from '../../../lib/base/errors.js';
import { asPartitionId, type PartitionId, type ReplicaId } from '../../../lib/base/ids.js';
import { isDiskError, replaceFile } from '../../../lib/base/ports/disk.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { noMetrics } from '../../../lib/base/ports/metrics.js';
import type { StateMachine, StateReader } from '../../../lib/base/state-machine.js';
import { openStateStore, type StateStore } from '../../state-store/index.js';
import type { PartitionLog } from '../../wal/index.js';
import { applyRestOfLog } from '../apply/rest-of-log.js';
import type { ReplicaSegments } from '../segments/replica-segments.js';
import { SegmentFiles, segmentsDirectory } from '../segments/segment-files.js';
import { SegmentCache, SegmentReads } from '../segments/segment-reads.js';
import type { PartitionManagerOptions } from './partition-manager-options.js';

export type DivergedStatesOptions = Pick<
  PartitionManagerOptions<unknown, StateMachine<unknown>>,
  'createMachine' | 'segmentCodec' | 'space' | 'storeProvider' | 'storeSizes'
>;

export interface OpenState {
  /** The end of the replica's log could not be applied, so its newest records may be missing. */
  readonly isIncomplete: boolean;
  readonly machine: StateMachine<unknown>;
  readonly reader: StateReader;
  readonly segments: Pick<ReplicaSegments, 'reads' | 'batchTools'>;
}

/** A name is the partition's id. The replica's id follows if an earlier state has that name. */
const namePattern = /^\d+(-\d+)?$/;
const incompleteFile = 'incomplete';

export const partitionOfState = (name: string): PartitionId => asPartitionId(Number.parseInt(name, 10));

export class DivergedStates {
  readonly #environment: Environment;
  readonly #options: DivergedStatesOptions;
  readonly #dataDirectory: string;
  readonly #folder: string;
  /** A store can be open only once, and must not be deleted meanwhile. */
  readonly #access = new Semaphore(1);
  #names: readonly string[] = [];

  constructor(environment: Environment, options: DivergedStatesOptions, dataDirectory: string) {
    this.#environment = environment;
    this.#options = options;
    this.#dataDirectory = dataDirectory;
    this.#folder = `${dataDirectory}/diverged`;
  }

  get names(): readonly string[] {
    return this.#names;
  }

  /** Lists the folder again. @throws DiskError */
  refresh(): Promise<void> {
    return this.#access.run(() => this.#list());
  }

  /** Notices states that an operator has deleted by hand. Call it about once a second. */
  tick(): void {
    if (this.#names.length > 0 && !this.#access.isAwaited) this.refresh().catch(() => {});
  }

  /**
   * Applies the rest of a stopped replica's log to its store, so that the store alone has every record.
   *
   * @throws LogboomError DISK_FULL, STATE_STORE_FAILED; DiskError
   */
  async absorbLog(log: PartitionLog, directory: string): Promise<void> {
    const { disk, logger } = this.#environment;
    // All that needs space happens while the log exists, because until then the removal can be put off.
    await this.#makeFolder();
    try {
      await this.#withStore(log.partitionId, directory, (store, machine) =>
        applyRestOfLog(log, { store, machine }, this.#environment.crc32),
      );
    } catch (error) {
      if (isDiskError(error) || (isLogboomError(error) && error.retryable)) throw error;
      // The fault that has made the replica diverge may also keep it from applying. Waiting would not help.
      const facts = { partition: log.partitionId, error: String(error) };
      logger.error('a diverged state is kept without the end of its log', facts);
      await replaceFile(disk, `${directory}/${incompleteFile}`, new Uint8Array(0));
    }
  }

  /** Moves a replica's files here. It can be repeated after a crash at any step. @throws DiskError */
  keep(partitionId: PartitionId, replicaId: ReplicaId, directory: string): Promise<void> {
    const { disk, logger } = this.#environment;
    return this.#access.run(async () => {
      await this.#makeFolder();
      if (await disk.exists(directory)) {
        const first = `${this.#folder}/${partitionId}`;
        const target = (await disk.exists(first)) ? `${first}-${replicaId}` : first;
        // The store moves last, so that a repetition chooses the same name.
        if (await disk.exists(segmentsDirectory(directory))) {
          await disk.removeTree(segmentsDirectory(target));
          await disk.rename(segmentsDirectory(directory), segmentsDirectory(target));
        }
        await disk.syncDirectory(this.#folder);
        await disk.rename(directory, target);
        logger.warn('diverged state kept for inspection', { partition: partitionId, directory: target });
      }
      await disk.syncDirectory(this.#folder);
      await this.#list();
    });
  }

  /** Opens a state for the duration of `use`. @throws LogboomError INVALID_ARGUMENT, STATE_STORE_CORRUPT, ... */
  read<Value>(name: string, use: (state: OpenState) => Promise<Value>): Promise<Value> {
    const { segmentCodec } = this.#options;
    assert(segmentCodec !== undefined, () => 'this node was started without a codec for segments');
    return this.#access.run(async () => {
      await this.#list();
      if (!this.#names.includes(name)) {
        const message = `this node keeps no diverged state ${JSON.stringify(name)}`;
        throw invalidField('name', message);
      }
      const directory = `${this.#folder}/${name}`;
      const files = await SegmentFiles.open(this.#environment, segmentsDirectory(directory));
      const reads = new SegmentReads(files, new SegmentCache(segmentCodec), () => false);
      const isIncomplete = await this.#environment.disk.exists(`${directory}/${incompleteFile}`);
      const segments = { reads, batchTools: this.#environment };
      return this.#withStore(partitionOfState(name), directory, (reader, machine) =>
        use({ machine, reader, segments, isIncomplete }),
      );
    });
  }

  /** Does nothing if no state has this name. @throws DiskError */
  delete(name: string): Promise<void> {
    const { disk, logger } = this.#environment;
    return this.#access.run(async () => {
      if (!this.#names.includes(name)) return;
      const directory = `${this.#folder}/${name}`;
      // The store goes last, so that an interrupted deletion stays listed.
      await disk.removeTree(segmentsDirectory(directory));
      await disk.removeTree(directory);
      await disk.syncDirectory(this.#folder);
      logger.warn('diverged state deleted by an operator', { directory });
      await this.#list();
    });
  }

  /** Resolves when no state is open. */
  settled(): Promise<void> {
    return this.#access.drained();
  }

  async #makeFolder(): Promise<void> {
    const { disk } = this.#environment;
    if (!(await disk.exists(this.#folder))) await disk.makeDirectory(this.#folder);
    await disk.syncDirectory(this.#dataDirectory);
  }

  async #list(): Promise<void> {
    const { disk } = this.#environment;
    const names = (await disk.exists(this.#folder)) ? await disk.list(this.#folder) : [];
    this.#names = names.filter((name) => namePattern.test(name));
  }

  async #withStore<Value>(
    partitionId: PartitionId,
    directory: string,
    use: (store: StateStore, machine: StateMachine<unknown>) => Promise<Value>,
  ): Promise<Value> {
    const { space, storeProvider: provider, storeSizes: sizes, createMachine } = this.#options;
    const options = { ...this.#environment, metrics: noMetrics, directory, space, provider, ...(sizes && { sizes }) };
    const store = await openStateStore(options);
    try {
      const machine = createMachine(partitionId);
      await machine.load(store);
      return await use(store, machine);
    } finally {
      await store.close({ flush: false });
    }
  }
}
