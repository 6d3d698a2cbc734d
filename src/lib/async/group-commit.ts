import { Semaphore } from './semaphore.js';

/** Each call settles with a run of `write` that begins after it. Runs do not overlap, and calls share the next one. */
export function groupCommit<Result>(write: () => Promise<Result>): () => Promise<Result> {
  const mutex = new Semaphore(1);
  let next: Promise<Result> | undefined;
  return () => {
    next ??= mutex.run(() => {
      next = undefined;
      return write();
    });
    return next;
  };
}
