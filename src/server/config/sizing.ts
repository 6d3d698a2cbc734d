/** Fits defaults to the machine: workers grow with its cores, and budgets shrink with a limit on its memory. */
import { gib, mib } from '../../lib/base/units.js';
import type { Machine } from '../../lib/platform/container.js';

/** With less memory, the node and a process each for search and SQL would leave nothing to work with. */
export const memoryBytesMin = 480 * mib;
/** The main thread cannot keep more query processes busy. */
const workersMax = 16;

/** Returns the part of the machine that each of several nodes has. */
export function partOfMachine(machine: Machine, nodes: number): Machine {
  if (nodes === 1) return machine;
  const { cores, installedBytes, limitBytes = Infinity } = machine;
  return { cores: cores / nodes, installedBytes, limitBytes: Math.min(limitBytes, installedBytes / nodes) };
}

/** @param valueOf returns a setting as it was given, or else its default for two cores and no limit */
export function sizedDefaults(machine: Machine, valueOf: (key: string) => number): ReadonlyMap<string, number> {
  const limitBytes = Math.max(machine.limitBytes ?? Infinity, memoryBytesMin);
  const workers = Math.min(machine.cores, Math.min(limitBytes, machine.installedBytes) / gib, workersMax);
  const defaults = new Map<string, number>();
  for (const [key, share] of Object.entries(workerShares))
    defaults.set(key, Math.max(valueOf(key), Math.floor(share * workers)));
  for (const [key, most] of Object.entries(budgetsWithin(limitBytes, valueOf)))
    defaults.set(key, Math.min(defaults.get(key) ?? valueOf(key), most));
  return defaults;
}

const workerShares = { 'query.threads': 1, 'query.concurrent': 1, 'workers.threads': 1 / 2, 'sql.threads': 1 / 4 };

/**
 * From 1 GiB on and with two workers of each kind, the budgets add up to three quarters of the memory at most.
 * Otherwise the child processes may want more than is left, and end near the container's limit (`isNearLimit`).
 */
function budgetsWithin(limitBytes: number, valueOf: (key: string) => number): Record<string, number> {
  const part = (divisor: number, least = 0): number => Math.max(least, Math.floor(limitBytes / divisor / mib) * mib);
  return {
    'query.threads': Math.floor(limitBytes / memoryBytesMin),
    'append.inFlightBytes': part(32, valueOf('append.sessionInFlightBytes')),
    'ingest.inFlightBytes': part(32),
    'ingest.bodyBytes': part(16),
    'read.inFlightBytes': part(48),
    'coldReads.memoryBytes': part(64),
    'wal.cacheBytes': part(64),
    'stateStore.dirtyBudgetBytes': part(32, valueOf('stateStore.flushBytes')),
    'workers.heapBytes': part(16, 64 * mib),
    'query.heapBytes': part(16, 64 * mib),
    // Queries that worked with 1 GiB, the minimum of release 0.3.0, must still work.
    'query.resultBytes': part(limitBytes < gib ? 64 : 32),
    // A build holds a few times as much.
    'sealing.segmentBytes': part(64),
    'query.concurrent': Math.max(1, Math.floor(limitBytes / (512 * mib))),
    // One statement gets the whole quarter, until that is enough for two of the default size.
    'sql.memoryBytes': part(4, 256 * mib),
    'sql.concurrent': Math.max(1, Math.floor(part(4) / gib)),
  };
}
