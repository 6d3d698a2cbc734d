/** Restores one replica: copies the segments that stay in the repository, fetches the others, and builds the state store. */
import path from 'node:path';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { plural } from '../../lib/base/format.js';
import type { NodeId } from '../../lib/base/ids.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import { restoreReplica, SegmentFiles, segmentsDirectory } from '../../core/partition/index.js';
import type { ReplicaPlacement, RestoredReplica } from '../../core/partition/index.js';
import { copyRemoteSegments, manifestSha256, removeProgress, restoreSnapshot } from '../../core/snapshot/index.js';
import type { Manifest, ManifestSegment, PartitionArchive, SnapshotRepository } from '../../core/snapshot/index.js';
import { openStateStore } from '../../core/state-store/index.js';
import { StreamsStateMachine } from '../../core/streams/index.js';
import type { partitionManagerOptions } from '../cluster/common/partition-options.js';
import { LossVerdict, lostRecordsOf, lostRecordsText, type LostRecords } from './lost-segments.js';
import { prefixOf, type PlannedSnapshot, type RestorePlan } from './plan.js';
import { readSnapshotSegments } from './snapshot-reader.js';

export interface PartitionRestoreParts {
  readonly environment: Environment;
  readonly repository: SnapshotRepository;
  readonly plan: RestorePlan;
  readonly nodeId: NodeId;
  readonly placement: ReplicaPlacement;
  readonly snapshot: PlannedSnapshot;
  /** The absolute path of the state store. */
  readonly directory: string;
  readonly sizing: Pick<ReturnType<typeof partitionManagerOptions>, 'storeProvider' | 'storeSizes' | 'space'>;
  /** Whether segments without an intact object are declared lost. */
  readonly allowMissing: boolean;
  readonly signal: AbortSignal;
  /** The callback receives the part of the snapshot's bytes that is done. */
  readonly onProgress: (bytesDone: number) => void;
}

export interface RestoredWithLosses extends RestoredReplica {
  readonly lost: readonly LostRecords[];
}

/** Can be called again after an interruption. @throws LogboomError SNAPSHOT_CORRUPT, DISK_FULL, REPOSITORY_UNAVAILABLE, ... */
export async function restorePartition(parts: PartitionRestoreParts): Promise<RestoredWithLosses> {
  const { environment, repository, plan, placement, snapshot, directory, signal } = parts;
  const archive = repository.partition(prefixOf(plan, snapshot), placement.partitionId);
  const manifest = await archive.read(snapshot.manifest, { signal });
  if (manifestSha256(manifest) !== snapshot.manifestSha256) {
    throw new LogboomError('SNAPSHOT_CORRUPT', `${snapshot.manifest} is not the snapshot that the restore plan names`, {
      facts: { object: snapshot.manifest },
    });
  }
  const files = await SegmentFiles.open(environment, segmentsDirectory(directory));
  return new PartitionRestore(parts, archive, manifest, files).run();
}

class PartitionRestore {
  readonly #parts: PartitionRestoreParts;
  readonly #archive: PartitionArchive;
  readonly #manifest: Manifest;
  readonly #files: SegmentFiles;
  readonly #verdict: LossVerdict;
  #named: readonly ManifestSegment[] = [];
  #copiedBytes = 0;

  constructor(parts: PartitionRestoreParts, archive: PartitionArchive, manifest: Manifest, files: SegmentFiles) {
    this.#parts = parts;
    this.#archive = archive;
    this.#manifest = manifest;
    this.#files = files;
    this.#verdict = new LossVerdict(parts.repository, parts.plan, manifest.partitionId);
  }

  async run(): Promise<RestoredWithLosses> {
    const { environment, plan, placement, directory, sizing, signal } = this.#parts;
    const { disk, crc32, clock } = environment;
    const manifest = this.#manifest;
    this.#named = await readSnapshotSegments(this.#archive, manifest, signal);
    const uncopied = (await this.#copyRemoteSegments()).map(({ id }) => id);
    const lostIds = async (): Promise<ReadonlySet<number>> => (await this.#verdict.read(signal)) ?? new Set();
    const restored = await restoreReplica({
      disk,
      crc32,
      manifest,
      directory,
      confState: placement.confState,
      salt: plan.salt,
      createMachine: () => new StreamsStateMachine(),
      openStore: (store) =>
        openStateStore({ directory: store, provider: sizing.storeProvider, clock, crc32, ...this.#sizes }),
      restore: async (staging) => {
        await this.#settleLosses(await this.#import(staging), uncopied);
        await removeProgress(disk, staging);
      },
      lostIds,
    });
    const declaredLost = await lostIds();
    const ids = new Set([...declaredLost, ...uncopied]);
    return { ...restored, lost: await lostRecordsOf(this.#archive, manifest, { ids, declaredLost }, signal) };
  }

  get #sizes(): { readonly sizes?: NonNullable<PartitionRestoreParts['sizing']['storeSizes']> } {
    const { storeSizes } = this.#parts.sizing;
    return storeSizes === undefined ? {} : { sizes: storeSizes };
  }

  /** Returns the segments that have no intact object. */
  #copyRemoteSegments(): Promise<ManifestSegment[]> {
    const { repository, plan, nodeId, signal, onProgress } = this.#parts;
    return copyRemoteSegments({
      source: this.#archive,
      target: repository.partition(plan.clusterId, this.#manifest.partitionId),
      manifest: this.#manifest,
      named: this.#named,
      start: plan.nodes.findIndex(({ id }) => id === nodeId) / plan.nodes.length,
      signal,
      onProgress: ({ bytesDone }) => onProgress((this.#copiedBytes = bytesDone)),
    });
  }

  /** Returns the segments that belong on the disk and have no intact object. */
  async #import(directory: string): Promise<ManifestSegment[]> {
    const { plan, snapshot } = this.#parts;
    // An object that fails twice is damaged. A mere transfer error must not send the operator to an older snapshot.
    const failed = new Set<unknown>();
    for (;;) {
      try {
        return await this.#importOnce(directory);
      } catch (error) {
        if (!isLogboomError(error, 'SNAPSHOT_CORRUPT')) throw error;
        if (failed.has(error.facts['object'])) throw withOlderSnapshot(error, snapshot, plan);
        failed.add(error.facts['object']);
      }
    }
  }

  async #importOnce(directory: string): Promise<ManifestSegment[]> {
    const { environment, sizing, signal, onProgress } = this.#parts;
    const unfetched: ManifestSegment[] = [];
    await restoreSnapshot({
      source: this.#archive,
      manifest: this.#manifest,
      named: this.#named,
      directory,
      disk: environment.disk,
      storeProvider: sizing.storeProvider,
      crc32: environment.crc32,
      ...this.#sizes,
      segments: {
        has: (segment) => this.#files.has(segment),
        fetch: async (segment, fetching) => {
          const bytes = await this.#archive.readIntact(segment, fetching);
          if (bytes === undefined) unfetched.push(segment);
          else await this.#files.store(segment, { bytes: () => Promise.resolve(bytes) });
        },
      },
      space: sizing.space,
      isNewReplica: true,
      logicalView: (state) => new StreamsStateMachine().logicalView(state),
      keepsProgress: true,
      signal,
      onProgress: ({ bytesDone }) => onProgress(this.#copiedBytes + bytesDone),
    });
    return unfetched;
  }

  /** Without `allowMissing`, a tiered segment is not declared lost: the new cluster reports it as the old one did. */
  async #settleLosses(unfetched: readonly ManifestSegment[], uncopied: readonly number[]): Promise<void> {
    const { allowMissing, signal } = this.#parts;
    if ((await this.#verdict.read(signal)) !== undefined) return;
    if (!allowMissing && unfetched.length > 0) throw await this.#refusal(unfetched);
    await this.#verdict.propose(allowMissing ? [...unfetched.map(({ id }) => id), ...uncopied] : [], signal);
  }

  /** Snapshots share their segments, so an older one seldom helps. The old nodes and their backups have the same bytes. */
  async #refusal(unfetched: readonly ManifestSegment[]): Promise<LogboomError> {
    const chosen = { ids: new Set(unfetched.map(({ id }) => id)), declaredLost: new Set<number>() };
    const [lost] = (await lostRecordsOf(this.#archive, this.#manifest, chosen, this.#parts.signal)) as [LostRecords];
    const file = this.#files.pathOf(unfetched.find(({ id }) => id === lost.segment) as ManifestSegment);
    const more = unfetched.length > 1 ? `, like ${plural(unfetched.length - 1, 'other segment')} of the partition` : '';
    return new LogboomError(
      'SNAPSHOT_CORRUPT',
      `${lost.object} of the snapshot repository is damaged or missing${more}. It holds ${lostRecordsText(lost)}. ` +
        `If an old node or a backup has ${path.basename(path.dirname(file))}/${path.basename(file)}, copy that file over the ` +
        'object and run the restore again. Otherwise run it again with --allow-missing, which declares only those records lost',
      { facts: { object: lost.object } },
    );
  }
}

function withOlderSnapshot(error: LogboomError, { manifest }: PlannedSnapshot, { nodes }: RestorePlan): LogboomError {
  const { reason, message, facts } = error;
  const advice =
    nodes.length === 1
      ? `Move the files out of the directory, and restore again from an older snapshot: --without ${manifest}`
      : `Move the files out of the directories of all nodes, restore one of them again from an older snapshot (--without ${manifest}), and join the ` +
        'others to it';
  return new LogboomError(reason, `${message}. ${advice}`, { facts, cause: error });
}
