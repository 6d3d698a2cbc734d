import type { CallOptions } from '../routing/connection.js';
import type { LogRecord } from '../wire/records.js';

/** The signal and the deadline apply to the start only. */
export interface ReplicatedStateOptions<State> extends CallOptions {
  /**
   * Instances of the same stream and name share their snapshots. Choose another name when a change of `apply` or
   * `serialize` makes the stored ones wrong. It has letters, digits, `_` and `-`.
   */
  readonly name: string;
  /** Returns the state before the first record. */
  readonly initial: () => State;
  /**
   * Returns the state after the record, and may change `state` in place. It must be synchronous, and give the same
   * result in every instance. If it throws, this and every later call of the instance fails.
   */
  readonly apply: (state: State, record: LogRecord) => State;
  readonly serialize: (state: State) => string | Uint8Array;
  /** No snapshot is stored unless this returns a state that is deeply and strictly equal to the serialized one. */
  readonly deserialize: (bytes: Buffer) => State;
  /** About this many records lie between automatic snapshots; 10,000 by default. `Infinity` takes none. */
  readonly snapshotEvery?: number | undefined;
  /** Deletes the stream's records up to each snapshot that was read back. Every other reader loses them too. */
  readonly trim?: boolean | undefined;
  /** Passes over erased records, and does not fail. Instances that had applied them then have a different state. */
  readonly skipErased?: boolean | undefined;
  /** Called when an automatic snapshot or its trim fails. By default, the client warns. */
  readonly onSnapshotError?: ((error: Error) => void) | undefined;
}

/** @throws TypeError or RangeError, which names the option */
export function checkOptions<State>(options: ReplicatedStateOptions<State>): void {
  const { name, snapshotEvery = 1 } = options;
  // With a dot, two pairs of stream and name could spell the same stream of snapshots.
  if (typeof name !== 'string' || !/^[\w-]+$/.test(name))
    throw new TypeError(`the option name takes letters, digits, _ and -, such as "v1", not ${JSON.stringify(name)}`);
  for (const key of ['initial', 'apply', 'serialize', 'deserialize'] as const)
    if (typeof options[key] !== 'function') throw new TypeError(`the option ${key} must be a function`);
  for (const key of ['trim', 'skipErased'] as const)
    if (typeof (options[key] ?? false) !== 'boolean') throw new TypeError(`the option ${key} must be true or false`);
  if (typeof snapshotEvery !== 'number' || !(snapshotEvery >= 1))
    throw new RangeError(`snapshotEvery must be a number of at least 1, not ${snapshotEvery}`);
}

/** JavaScript lets a callback forget its `return`, or be `async`. Either would pass for a state. */
export function checkedState<State>(state: State, callback: string): State {
  if (state === undefined) throw new TypeError(`${callback} must return the state, and returned undefined`);
  if (!(state instanceof Promise)) return state;
  state.catch(() => {});
  throw new TypeError(`${callback} must be synchronous, and returned a promise`);
}
