/**
 * Makes glibc's allocator give freed memory back. Left alone, it keeps the peak of each of up to eight arenas a core.
 * Its environment variables are read before a program can set them, so this module calls it directly.
 */
import { createRequire } from 'node:module';
import { mib } from '../base/units.js';
import { isRuntimeTuned } from './runtime-tuning.js';

type Native = (...numbers: number[]) => number;
interface Koffi {
  load(library: string): { func(declaration: string): Native };
}

const require = createRequire(import.meta.url);
const trimIntervalMs = 3000;

/** The parameters of mallopt(3), by the variable with which an operator can set each instead. */
const parameters = {
  // Threads that share an arena reuse each other's freed memory.
  MALLOC_ARENA_MAX: { id: -8, value: 2 },
  // A smaller buffer, such as a batch or a block, is reused without page faults.
  MALLOC_MMAP_THRESHOLD_: { id: -3, value: 4 * mib },
  MALLOC_TRIM_THRESHOLD_: { id: -1, value: 4 * mib },
};

/** Returns the reason if it cannot on Linux: the system has no glibc, or the optional package is not installed. */
export function returnFreedMemory(): Error | undefined {
  if (!isRuntimeTuned || process.platform !== 'linux') return undefined;
  try {
    const libc = (require('koffi') as Koffi).load('libc.so.6');
    const mallopt = libc.func('int mallopt(int, int)');
    const trim = libc.func('int malloc_trim(size_t)');
    for (const [variable, { id, value }] of Object.entries(parameters))
      if (process.env[variable] === undefined) mallopt(id, value);
    setInterval(() => trim(0), trimIntervalMs).unref();
    return undefined;
  } catch (error) {
    return error as Error;
  }
}
