/**
 * A broken invariant, caused by a bug or by corrupt memory or storage. This error stops the partition or the node, and
 * must never be swallowed.
 */
export class InvariantViolation extends Error {
  override readonly name = 'InvariantViolation';
}

/**
 * Checks an invariant, also in production. Assert one fact per call. The message is built only on failure, and should
 * print the numbers that were compared.
 *
 * @throws InvariantViolation if `condition` is false
 */
export function assert(condition: boolean, message: () => string): asserts condition {
  if (!condition) throw new InvariantViolation(message());
}

/** Marks the default branch of an exhaustive switch over data that came from inside this process. */
export function unreachable(value: never): never {
  throw new InvariantViolation(`unreachable value: ${String(value)}`);
}
