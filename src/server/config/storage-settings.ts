/** The settings of the write-ahead log and the state stores. */
import { defaultWalTargetBytes } from '../../core/partition/manager/partition-manager-options.js';
import { defaultFlushSchedulerOptions } from '../../core/state-store/flush/flush-decision.js';
import { dayMs, gib, kib, mib, minuteMs, secondMs } from '../../lib/base/units.js';
import { bytes, durationMs, integer } from './setting-kinds.js';

export const storageSettings = {
  wal: {
    segmentBytes: bytes({
      default: 64 * mib,
      min: mib,
      max: gib,
      multipleOf: 4 * kib,
      description: 'Size of a segment file of the write-ahead log. The largest batch must fit into half of it.',
    }),
    cacheBytes: bytes({
      default: 16 * mib,
      min: mib,
      max: 16 * gib,
      description: 'Size of the in-memory cache of recent log entries, shared by all partitions.',
    }),
    spareSegments: integer({
      default: 2,
      min: 0,
      max: 64,
      description:
        'Number of preallocated or recycled segment files kept ready, so that appends need not wait for a new one.',
    }),
    targetBytes: bytes({
      default: defaultWalTargetBytes,
      min: mib,
      max: defaultWalTargetBytes,
      description:
        'Size of the write-ahead log above which partitions with little or no traffic flush or take a snapshot, so that their entries do not keep old segments. Spare segments come on top. A smaller one saves disk, and wakes idle partitions more often.',
    }),
  },
  stateStore: {
    dirtyBudgetBytes: bytes({
      default: defaultFlushSchedulerOptions.budgetBytes,
      min: mib,
      max: 64 * gib,
      description:
        'Budget for the unflushed bytes of all state stores on the node. Above it, the store with the most is flushed.',
    }),
    flushBytes: bytes({
      default: defaultFlushSchedulerOptions.storeBytes,
      min: 64 * kib,
      max: 16 * gib,
      description:
        'Unflushed bytes at which a state store is flushed. Each flush uses a random 75% to 100% of this value, so that replicas do not flush at the same time.',
    }),
    flushAgeMs: durationMs({
      default: defaultFlushSchedulerOptions.ageMs,
      min: 100,
      max: dayMs,
      description:
        'Age of the oldest unflushed write at which a state store is flushed. Each flush uses a random 75% to 100% of this value, so that replicas do not flush at the same time. After 60 small flushes in a row, a store with little traffic is flushed only once per 36 such intervals (6 minutes by default).',
    }),
    blockCacheBytes: bytes({
      default: 256 * kib,
      min: 0,
      max: 16 * gib,
      description: "Size of the LevelDB block cache, for each of a state store's two databases.",
    }),
    compareEveryMs: durationMs({
      default: 10 * minuteMs,
      min: secondMs,
      max: 30 * dayMs,
      description:
        "Approximate interval between consistency checks of a partition's replicas, if anything was appended since the last check. Every snapshot also runs one.",
    }),
  },
} as const;
