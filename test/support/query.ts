import { orAborted } from '../../src/lib/async/abort.js';
import type { Task, Workers } from '../../src/lib/platform/worker-pool.js';

/** Runs tasks on this thread, from src/. Input and output are copied and moved as between threads. */
export function inlineWorkers(tasks: readonly Task<never, unknown>[]): Workers {
  return {
    async run({ name }, input, moved = [], signal) {
      signal?.throwIfAborted();
      const task = tasks.find((each) => each.name === name);
      if (task === undefined) throw new Error(`no task ${name}`);
      const copy = structuredClone(input, { transfer: moved });
      await orAborted(new Promise((resolve) => setImmediate(resolve)), signal);
      const output = await task.run(copy as never);
      return structuredClone(output, { transfer: task.moved?.(output) ?? [] }) as never;
    },
  };
}
