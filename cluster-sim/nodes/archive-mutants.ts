/** Deliberate bugs of snapshots, as wrappers of the object store and the repository: the server's own code stays as it is. */
import type { Clock } from '../../src/lib/base/ports/clock.js';
import type { PartitionId } from '../../src/lib/base/ids.js';
import type { ObjectStore } from '../../src/core/object-store/index.js';
import type { RepositoryAccess } from '../../src/core/partition/index.js';
import { CollectionMemory, type PartitionArchive } from '../../src/core/snapshot/index.js';
import type { SimulationMutant } from '../mutants/adapter-mutants.js';

export function mutatedObjects(store: ObjectStore, mutant: SimulationMutant | undefined, clock: Clock): ObjectStore {
  return mutant === 'manifest-before-chunks' ? withChunksLater(store, clock) : store;
}

const chunkPauseMs = 50;

/** Chunks are said to be stored, and listed, when they are not: they are stored one after another behind the manifest. */
function withChunksLater(store: ObjectStore, clock: Clock): ObjectStore {
  const keptBack = new Map<string, readonly Uint8Array[]>();
  const storeAll = async (): Promise<void> => {
    for (const [name, parts] of [...keptBack]) {
      await new Promise<void>((resolve) => clock.setTimer(chunkPauseMs, resolve));
      await store.putIfAbsent(name, parts).catch(() => {});
      keptBack.delete(name);
    }
  };
  return {
    ...store,
    putIfAbsent: async (name, parts, options) => {
      if (!name.includes('/chunks/')) {
        const outcome = await store.putIfAbsent(name, parts, options);
        if (name.includes('/manifests/')) void storeAll();
        return outcome;
      }
      keptBack.set(name, parts);
      return 'created';
    },
    list: async (prefix, options) => {
      const listed = await store.list(prefix, options);
      const there = new Set(listed.map(({ name }) => name));
      const more = [...keptBack].filter(
        ([name]) => name.startsWith(prefix) && name > (options.after ?? '') && !there.has(name),
      );
      const entries = more.map(([name, parts]) => ({
        name,
        bytes: parts.reduce((sum, { length }) => sum + length, 0),
        modifiedUnixMs: 0,
      }));
      return [...listed, ...entries].sort((a, b) => (a.name < b.name ? -1 : 1)).slice(0, options.limit);
    },
  };
}

export function mutatedRepository(
  repository: RepositoryAccess,
  mutant: SimulationMutant | undefined,
): RepositoryAccess {
  if (mutant === 'trim-without-proof') {
    const archive = (partitionId: PartitionId): PartitionArchive =>
      replaced(repository.archive(partitionId), { hasSnapshotOf: async () => true });
    return withOverrides(repository, { verifiedId: 'said by everybody', archive });
  }
  if (mutant === 'sight-of-manifest-alone') {
    return withOverrides(repository, { archive: (partitionId) => withoutChunks(repository.archive(partitionId)) });
  }
  if (mutant === 'collect-without-grace') {
    return withOverrides(repository, { archive: (partitionId) => withoutGrace(repository.archive(partitionId)) });
  }
  return repository;
}

function withOverrides(
  repository: RepositoryAccess,
  overrides: { readonly verifiedId?: string; readonly archive?: (partitionId: PartitionId) => PartitionArchive },
): RepositoryAccess {
  return {
    location: repository.location,
    firstCheck: repository.firstCheck,
    check: () => repository.check(),
    get isConnecting() {
      return repository.isConnecting;
    },
    get seenId() {
      return repository.seenId;
    },
    get isPinned() {
      return repository.isPinned;
    },
    get verifiedId() {
      return overrides.verifiedId ?? repository.verifiedId;
    },
    get recordableId() {
      return overrides.verifiedId ?? repository.recordableId;
    },
    noteArchived: (partitionId, isThere) => repository.noteArchived(partitionId, isThere),
    get problem() {
      return repository.problem;
    },
    get divergence() {
      return repository.divergence;
    },
    archive: overrides.archive ?? ((partitionId) => repository.archive(partitionId)),
    readable: (partitionId) => repository.readable(partitionId),
    get pin() {
      return repository.pin;
    },
    noteRead: (problem) => repository.noteRead(problem),
    noteOtherHistory: (archive) => repository.noteOtherHistory(archive),
    inherited: (partitionId) => repository.inherited(partitionId),
    takeSlot: (signal) => repository.takeSlot(signal),
  };
}

/** A confirmed manifest is enough. */
function withoutChunks(archive: PartitionArchive): PartitionArchive {
  const hasSnapshotOf: PartitionArchive['hasSnapshotOf'] = async (lsn, options) => {
    const entry = (await archive.manifests(options)).find((manifest) => manifest.lsn === lsn);
    if (entry === undefined) return false;
    return archive.readConfirmed(entry.name, options).then(
      () => true,
      () => false,
    );
  };
  return replaced(archive, { hasSnapshotOf });
}

/** What no manifest names now goes now. */
function withoutGrace(archive: PartitionArchive): PartitionArchive {
  const collect: PartitionArchive['collect'] = (memory, options) => {
    const eager = new CollectionMemory();
    let useless: ReadonlySet<string> = new Set();
    eager.chunks.observe = (names) => (useless = names);
    eager.chunks.forAtLeast = () => [...useless];
    return archive.collect({ ...memory, ages: memory.ages, chunks: eager.chunks }, options);
  };
  return replaced(archive, { collect });
}

function replaced(archive: PartitionArchive, methods: Partial<PartitionArchive>): PartitionArchive {
  return new Proxy(archive, {
    get: (target, name) => {
      const value: unknown = Reflect.get(name in methods ? methods : target, name, target);
      return typeof value === 'function' ? (value as (...args: unknown[]) => unknown).bind(target) : value;
    },
  });
}
