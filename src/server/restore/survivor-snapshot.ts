/**
 * Writes a survivor's last state as a snapshot under the new cluster's prefix, from which all its nodes are then restored.
 *
 * The snapshot is never confirmed, so nothing but the restore plan leads to it. The new cluster reuses its segments, and
 * collects and purges the rest like any snapshot of its own.
 */
import { Semaphore } from '../../lib/async/semaphore.js';
import { LogboomError } from '../../lib/base/errors.js';
import { asReplicaId, type Term } from '../../lib/base/ids.js';
import type { SegmentCodec, SegmentRef } from '../../lib/base/ports/segment-codec.js';
import type { LogicalView } from '../../lib/base/state-machine.js';
import { pastState, pastStateFrom, type SegmentFiles } from '../../core/partition/index.js';
import { SegmentRebuilds } from '../../core/sealing/rebuild.js';
import { onObjectStore, parseSegmentObjectName } from '../../core/snapshot/index.js';
import type { PartitionArchive, SnapshotProgress, WrittenSnapshot } from '../../core/snapshot/index.js';
import type { SealedSegment, StreamsStateMachine } from '../../core/streams/index.js';
import { confStateOf } from '../cluster/for-restore.js';
import type { LastState, StateSource, Workspace } from './survivor-state.js';

export interface SurvivorSnapshotParts extends Workspace {
  readonly source: StateSource;
  readonly term: Term;
  readonly target: PartitionArchive;
  /** The partition in the old cluster's histories, the current one first. */
  readonly archives: readonly PartitionArchive[];
  /** The partition's segment files on all survivors. */
  readonly files: readonly SegmentFiles[];
  readonly softwareVersion: string;
  readonly codec: SegmentCodec;
  /** Without this, the repository only carries the data to the new nodes, so no segment may stay in it. */
  readonly hasRepository: boolean;
  /** A dry run stores no segment, and reads none from the repository. */
  readonly isDryRun: boolean;
  /** The segments that were sealed up to this LSN may be missing. */
  readonly mayLackUpToLsn: number;
  readonly onProgress: (progress: SnapshotProgress) => void;
}

/** @throws LogboomError SEGMENT_UNAVAILABLE, DATA_CORRUPT, REPOSITORY_UNAVAILABLE, ... */
export async function writeSurvivorSnapshot(
  parts: SurvivorSnapshotParts,
  last: LastState<StreamsStateMachine>,
): Promise<WrittenSnapshot & { readonly missing: number[] }> {
  const { source, term, target, signal, onProgress } = parts;
  const { store, machine } = last;
  const lsn = store.appliedLsn;
  const segments = new SegmentFinder(parts, last);
  await segments.list();
  await discardAttempts(target, lsn, signal);
  if (parts.isDryRun) await segments.checkUnlisted();
  const state = await store.snapshot();
  try {
    const view = await machine.logicalView(state);
    // The restore replaces the group's configuration, so any will do.
    const replicaId = asReplicaId(1);
    const author = { replicaId, nodeId: source.survivor.identity.nodeId, softwareVersion: parts.softwareVersion };
    const written = await target.write({
      state,
      view: parts.hasRepository ? view : withoutTiering(view),
      facts: { lsn, term, stateHash: state.stateHash, confState: confStateOf([replicaId]), ...author },
      ...(!parts.isDryRun && { loadSegment: (segment: SegmentRef) => segments.load(segment) }),
      mayLack: ({ id }) => segments.missing.has(id),
      mayReuse: () => false,
      signal,
      onProgress,
    });
    return { ...written, missing: [...segments.missing] };
  } finally {
    await state.close();
  }
}

/** Deletes what earlier attempts have uploaded, except the segments that a snapshot of `keptLsn` can reuse. */
export async function discardAttempts(
  target: PartitionArchive,
  keptLsn: number | undefined,
  signal: AbortSignal,
): Promise<void> {
  const { store } = target.tools;
  const { manifests, chunks, segments } = target.prefixes;
  for (const prefix of [manifests, chunks, segments]) {
    const objects = [...(await target.sizesBelow(prefix, { signal })).keys()]
      .filter((name) => keptLsn === undefined || parseSegmentObjectName(name)?.snapshotLsn !== keptLsn)
      .map((name) => `${prefix}${name}`);
    if (objects.length > 0) await onObjectStore(store.description, () => store.delete(objects, { signal }));
  }
}

function withoutTiering(view: LogicalView): LogicalView {
  return {
    ...view,
    segmentOf(key, value) {
      const segment = view.segmentOf(key, value);
      return segment && { id: segment.id, sha256: segment.sha256, fileBytes: segment.fileBytes };
    },
  };
}

/** Takes a segment from any survivor or from the repository. One that only the lost nodes had is built again. */
class SegmentFinder {
  readonly missing = new Set<number>();
  readonly #parts: SurvivorSnapshotParts;
  readonly #machine: StreamsStateMachine;
  readonly #rebuilds: SegmentRebuilds;
  readonly #rebuilding = new Semaphore(1);
  /** The key is the segment's hash. */
  readonly #objects = new Map<string, { readonly archive: PartitionArchive; readonly name: string }>();

  constructor(parts: SurvivorSnapshotParts, { store, machine, before }: LastState<StreamsStateMachine>) {
    const { environment, source, archives, codec, signal } = parts;
    const { log, partitionId } = source;
    this.#parts = parts;
    this.#machine = machine;
    this.#rebuilds = new SegmentRebuilds({
      environment,
      signal,
      replica: {
        partitionId,
        machine,
        reader: store,
        segments: {
          codec,
          files: parts.files[0] as SegmentFiles,
          fromRepository: async (old) => {
            const bytes = await this.#copyOf(old);
            if (bytes === undefined) throw new LogboomError('SNAPSHOT_NOT_FOUND', `segment ${old.id} has no copy`);
            return bytes;
          },
        },
        repair: {
          async pastState(request) {
            if (log === undefined) return undefined;
            if (before.appliedLsn < request.belowLsn)
              return pastStateFrom(before, await machine.logicalView(before), log, request);
            return pastState(log, () => archives[0], request);
          },
          leftHistories: { valuesOf: () => Promise.resolve([]) },
          requireOwnRepository: () => Promise.resolve(),
        },
      },
    });
  }

  async list(): Promise<void> {
    const { archives, signal } = this.#parts;
    for (const archive of archives.toReversed()) {
      for (const name of (await archive.sizesBelow(archive.prefixes.segments, { signal })).keys()) {
        const hash = parseSegmentObjectName(name)?.sha256;
        if (hash !== undefined) this.#objects.set(hash, { archive, name });
      }
    }
  }

  async checkUnlisted(): Promise<void> {
    for (const segment of [...this.#machine.segments.all()]) {
      if (segment.isLost || this.#objects.has(segment.sha256)) continue;
      this.#parts.signal.throwIfAborted();
      await this.load(segment).catch((error: unknown) => {
        if (!this.missing.has(segment.id)) throw error;
      });
    }
  }

  async load(wanted: SegmentRef): Promise<Uint8Array> {
    const copy = await this.#copyOf(wanted);
    if (copy !== undefined) return copy;
    const segment = this.#machine.segments.byId(wanted.id) as SealedSegment;
    const rebuilt = await this.#rebuilding.run(() => this.#rebuilds.rebuild(segment));
    if (rebuilt !== undefined) return rebuilt;
    const { id, streamId, fromSeq, toSeq, sealLsn } = segment;
    if (sealLsn <= this.#parts.mayLackUpToLsn) this.missing.add(id);
    throw new LogboomError(
      'SEGMENT_UNAVAILABLE',
      `segment ${id} has no intact copy; with --allow-missing, that costs only seqs ${fromSeq} to ${toSeq - 1} of ${this.#machine.streamById(streamId)?.name}`,
    );
  }

  async #copyOf(segment: SegmentRef): Promise<Uint8Array | undefined> {
    for (const files of this.#parts.files) {
      const bytes = await files.readChecked(segment);
      if (bytes !== undefined) return bytes;
    }
    const object = this.#objects.get(segment.sha256);
    return object?.archive.readIntact({ ...segment, name: object.name }, this.#parts.signal);
  }
}
