/** What the callers of the key-value store have asked and been told. Each key must be linearizable by itself. */
import { checkLinearizable, type SequentialModel } from '../checkers/linearizability.js';
import type { Cluster } from '../nodes/cluster.js';

/** The empty text stands for no value. */
export type Call =
  | { readonly type: 'get' | 'delete' }
  | { readonly type: 'set'; readonly value: string }
  | { readonly type: 'compareAndSet'; readonly expected: string; readonly value: string };

/** A `get` answers with the value, and the others with whether they changed it. */
export type Outcome = string | boolean;

interface Entry {
  readonly caller: string;
  readonly call: Call;
  readonly invokedAt: number;
  outcome: Outcome | undefined;
  returnedAt: number | undefined;
}

function effectOf(value: string, call: Call): readonly [Outcome, string] {
  switch (call.type) {
    case 'get':
      return [value, value];
    case 'set':
      return [true, call.value];
    case 'delete':
      return [value !== '', ''];
    case 'compareAndSet':
      return value === call.expected ? [true, call.value] : [false, value];
  }
}

const register: SequentialModel<Call, Outcome, string> = {
  initial: '',
  step(value, call, outcome) {
    const [answer, after] = effectOf(value, call);
    return outcome === undefined || outcome === answer ? after : undefined;
  },
  key: (value) => value,
};

export class StoreHistory {
  readonly #cluster: Cluster;
  readonly #keys = new Map<string, Set<Entry>>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** An operation stays open if its process dies, or if it fails and `mayBeStored` says so. */
  async record(
    caller: string,
    key: string,
    call: Call,
    work: () => Promise<Outcome>,
    mayBeStored: (error: unknown) => boolean,
  ): Promise<Outcome> {
    const { world } = this.#cluster;
    const entry: Entry = { caller, call, invokedAt: world.nowMs, outcome: undefined, returnedAt: undefined };
    const entries = this.#keys.get(key) ?? new Set();
    this.#keys.set(key, entries.add(entry));
    try {
      entry.outcome = await work();
      entry.returnedAt = world.nowMs;
      return entry.outcome;
    } catch (error) {
      if (!mayBeStored(error)) entries.delete(entry);
      throw error;
    }
  }

  check(): void {
    const { verdict } = this.#cluster;
    for (const [key, entries] of this.#keys) {
      this.#cluster.count('operations of the store checked', entries.size);
      const answer = checkLinearizable(register, [...entries]);
      if (answer.type === 'undecided')
        verdict.broken('histories-are-decided', `key ${key}: ${entries.size} operations were left undecided`);
      if (answer.type !== 'violated') continue;
      const { caller, call, outcome, invokedAt, returnedAt } = answer.stuckAt as Entry;
      verdict.broken(
        'replicated-states-are-linearizable',
        `key ${key}: no order of ${entries.size} operations explains that ${caller}, asking ${JSON.stringify(call)} at ` +
          `${invokedAt.toFixed(3)} ms, was told ${JSON.stringify(outcome)} at ${returnedAt?.toFixed(3)} ms`,
      );
    }
  }
}
