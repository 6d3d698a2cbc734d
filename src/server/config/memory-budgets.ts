/** The defaults of budgets and heaps on a node whose memory is limited (`memoryBytes`). */
const mib = 2 ** 20;

/** With less memory, a budget would be too small for the default limits of a batch and a session. */
export const memoryBytesMin = 1024 * mib;

/**
 * Returns the cap on each setting's default. With two threads of each kind, and all the budgets that
 * `read.inFlightBytes` and `coldReads.memoryBytes` set, they add up to three quarters of the memory at most. The rest
 * is for the main thread, the segments that are being built, native libraries and the process that writes log.file.
 */
export function memoryBudgets(memoryBytes: number): ReadonlyMap<string, number> {
  const part = (divisor: number): number => Math.floor(memoryBytes / divisor / mib) * mib;
  return new Map([
    ['append.inFlightBytes', part(32)],
    ['ingest.inFlightBytes', part(32)],
    ['read.inFlightBytes', part(48)],
    ['coldReads.memoryBytes', part(64)],
    ['stateStore.dirtyBudgetBytes', part(32)],
    ['workers.heapBytes', part(16)],
    ['query.heapBytes', part(16)],
    // A build holds a few times as much.
    ['sealing.segmentBytes', part(64)],
    ['query.concurrent', Math.floor(memoryBytes / (512 * mib))],
    // One statement gets the whole quarter, until that is enough for two of the default size.
    ['sql.memoryBytes', part(4)],
    ['sql.concurrent', Math.max(1, Math.floor(part(4) / (1024 * mib)))],
  ]);
}
