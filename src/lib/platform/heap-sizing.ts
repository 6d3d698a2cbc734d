/**
 * Sizes V8's heap by the load: each generation gets as much room as keeps its collections infrequent. By itself, V8 grows
 * the young generation to its maximum under any steady load, and shrinks it only in a process that is idle.
 */
import { constants, PerformanceObserver, type NodeGCPerformanceDetail } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { isRuntimeTuned } from './runtime-tuning.js';
import type { Worker } from 'node:worker_threads';

/** The time that should pass between two collections of each generation. */
const youngIntervalMs = 200;
const oldIntervalMs = 10_000;
/** The allocation rate is averaged over about this long, so that a dashboard's refresh does not count as load. */
const averageMs = 5000;
/** Shrinking takes a full collection, which a smaller young generation is not worth. */
const shrinkableBytes = 9 * 2 ** 20;
/**
 * The growth of the old generation between collections. Record bytes live outside the heap but count towards it, so
 * large appends need the maximum: V8 would choose ten collections a second.
 */
const growthPercent = { min: 30, max: 300 };
/** With this flag, the next full collection also shrinks the young generation. V8 sets `--max-semi-space-size` with it. */
const shrinking = '--optimize-for-size';
const notShrinking = '--no-optimize-for-size --max-semi-space-size=0';
/** A thread may be busy while the main thread allows no growth, so it starts with enough. `collectInPauses` calls `gc`. */
const threadFlags = `${notShrinking} --min-semi-space-size=4 --expose-gc`;
/** With V8's own limit on inlining, compiling takes a fifth of the CPU time in a node's first minutes. */
const lessInlining = '--max-inlined-bytecode-size-cumulative=200';

export class HeapSizing {
  #wantedYoungBytes = 0;
  #youngAtMs = 0;
  #oldAtMs = -Infinity;
  #growthPercent = growthPercent.min;

  /** Returns V8's flags for the time after a collection. */
  after(generation: 'young' | 'old', nowMs: number, youngBytes: number): string {
    if (generation === 'young') {
      this.#wantedYoungBytes *= Math.exp((this.#youngAtMs - nowMs) / averageMs);
      this.#wantedYoungBytes += (youngBytes * youngIntervalMs) / averageMs;
      this.#youngAtMs = nowMs;
    } else {
      // V8 has set the next limit already, so a change shows one collection later. The root keeps that from oscillating.
      const percent = Math.round(this.#growthPercent * Math.sqrt(oldIntervalMs / (nowMs - this.#oldAtMs)));
      this.#growthPercent = Math.min(Math.max(percent, growthPercent.min), growthPercent.max);
      this.#oldAtMs = nowMs;
    }
    const shrinks = youngBytes > Math.max(shrinkableBytes, 4 * this.#wantedYoungBytes);
    return [
      `--semi-space-growth-factor=${youngBytes < this.#wantedYoungBytes ? 2 : 1}`,
      shrinks ? shrinking : notShrinking,
      `--heap-growing-percent=${this.#growthPercent}`,
    ].join(' ');
  }
}

let isSizing = false;
let current = '';
const startingThreads = new Set<Worker>();

function setFlags(flags: string): void {
  if (flags !== current) setFlagsFromString(flags);
  current = flags;
}

/** A thread that started while the heap shrinks would keep the smallest young generation for good. */
export function withSteadyHeap(start: () => Worker): Worker {
  if (isSizing) setFlags(threadFlags);
  const thread = start();
  startingThreads.add(thread);
  for (const event of ['online', 'exit']) thread.once(event, () => startingThreads.delete(thread));
  return thread;
}

/** The flags hold for all threads of the process, so only a program's main thread may call this. */
export function sizeHeapByLoad(): void {
  if (!isRuntimeTuned) return;
  isSizing = true;
  // This waits, because after a change of flags Node compiles its own modules instead of using their cache.
  setTimeout(observeCollections, 1000).unref();
}

function observeCollections(): void {
  setFlagsFromString(lessInlining);
  const sizing = new HeapSizing();
  new PerformanceObserver((list) => {
    const youngBytes = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space')?.space_size ?? 0;
    for (const entry of list.getEntries()) {
      const { kind } = (entry as unknown as { detail: NodeGCPerformanceDetail }).detail;
      const isYoung = kind === constants.NODE_PERFORMANCE_GC_MINOR;
      if (!isYoung && kind !== constants.NODE_PERFORMANCE_GC_MAJOR) continue;
      const flags = sizing.after(isYoung ? 'young' : 'old', entry.startTime, youngBytes);
      if (startingThreads.size === 0) setFlags(flags);
    }
  }).observe({ entryTypes: ['gc'] });
}

/** A full collection of a worker's heap costs about as much as touching this much new memory. */
const deadBytesMax = 12 * 2 ** 20;
const pauseMs = 500;

/**
 * Frees a worker's dead buffers when its tasks pause. V8 would keep up to 64 MB of them until there is more work.
 * Returns the function to call after each task.
 */
export function collectInPauses(): () => void {
  const externalBytes = (): number => getHeapStatistics().external_memory;
  let liveBytes = externalBytes();
  const timer = setTimeout(() => {
    liveBytes = Math.min(liveBytes, externalBytes());
    if (externalBytes() - liveBytes < deadBytesMax) return;
    globalThis.gc?.();
    // V8 frees buffers in the background, and counts them until the next collection begins.
    globalThis.gc?.({ type: 'minor' });
    liveBytes = externalBytes();
  }, pauseMs).unref();
  return () => void timer.refresh();
}
