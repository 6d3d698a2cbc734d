/** From the settings of a node to the options of its partitions, with the sizes of a simulated machine. */
import { defaultArchivingOptions, defaultReplicaOptions } from '../../src/core/partition/index.js';
import type { RaftLimits } from '../../src/core/raft/types.js';
import type { FlushSchedulerOptions, StateStoreSizes } from '../../src/core/state-store/index.js';
import { smallBytes } from '../../src/core/transport/common/data-queue.js';
import { defaultLinkOptions, type LinkOptions } from '../../src/core/transport/common/options.js';
import type { WalOptions } from '../../src/core/wal/index.js';
import { indexMemtableBytesMax } from '../node-settings.js';
import type { NodeSettings, Plan } from '../plan.js';
import { archivingOf, compareMs } from './node-repository.js';

const kibibyte = 1024;

export interface SizedOptions {
  readonly wal: Partial<WalOptions>;
  readonly storeSizes: StateStoreSizes;
  readonly flush: Partial<FlushSchedulerOptions>;
  readonly walTargetBytes: number;
}

export function sizedOptions({ lazySyncMs }: Plan, settings: NodeSettings): SizedOptions {
  const { segmentBytes, cacheBytes } = settings;
  return {
    wal: {
      segmentBytes,
      maxGroupBytes: segmentBytes / 8,
      maxPendingBytes: segmentBytes / 4,
      recentEntriesCacheBytes: cacheBytes,
      loadedEntriesCacheBytes: cacheBytes / 4,
      lazySyncDelayMs: lazySyncMs,
      zeroFillBytesPerSecond: 64 * segmentBytes,
      zeroedGroupBytes: segmentBytes / 64,
      spareSegments: 1,
    },
    storeSizes: {
      records: { writeBufferBytes: 512 * kibibyte, tableBytes: 64 * kibibyte, blockCacheBytes: 0 },
      index: { writeBufferBytes: 256 * kibibyte, tableBytes: 64 * kibibyte, blockCacheBytes: 0 },
      blobs: { valueBytesMin: settings.blobBytesMin, fileBytes: 16 * kibibyte, blockBytes: 512 },
      indexMemtableBytesMax,
      heldBytesMax: settings.heldBytesMax,
    },
    flush: {
      ageMs: settings.flushAgeMs,
      storeBytes: settings.flushBytes,
      budgetBytes: settings.dirtyBudgetBytes,
      hardLimitBytes: 2 * settings.dirtyBudgetBytes,
    },
    walTargetBytes: 4 * segmentBytes,
  };
}

/** Only `congestion` has enough bytes to fill a queue. Elsewhere small responses are deferred, so that deferred ones meet all faults. */
export function sizedLinks({ profile }: Plan): { readonly options: LinkOptions; readonly undeferredBytesMax: number } {
  if (profile !== 'congestion') return { options: defaultLinkOptions, undeferredBytesMax: kibibyte };
  return { options: { ...defaultLinkOptions, queueBytesMax: 1024 * kibibyte }, undeferredBytesMax: smallBytes };
}

/** So few that clients of a partition without a leader, which ask again and again, are more. */
export const readsMax = 8;

/** Of each replica; what is not here is its program's. */
export function sizedReplicaOptions(plan: Plan, settings: NodeSettings) {
  const { proposalBytesMax, messageBytesMax, inflightMessagesMax, inflightBytesMax, groupEntriesMax } = settings;
  const raftLimits: Partial<RaftLimits> = {
    messageBytesMax,
    inflightMessagesMax,
    inflightBytesMax,
    uncommittedBytesMax: proposalBytesMax,
  };
  const archiving =
    plan.snapshots === undefined
      ? { ...defaultArchivingOptions, compareMs }
      : archivingOf({ ...plan.snapshots, ...settings.snapshots });
  return {
    electionTicks: settings.electionTicks,
    proposalBytesMax,
    readsMax,
    raftLimits,
    processor: { ...defaultReplicaOptions.processor, groupEntriesMax },
    archiving: { ...archiving, ...(plan.sealing && { scrubIntervalMs: plan.sealing.scrubIntervalMs }) },
  };
}
