/** A member of a group that must skip no record, and must not go on from the records of one history with those of another. */
import type { LogRecord } from '../../../src/client/index.js';
import { sleep } from '../../../src/lib/base/ports/clock.js';
import { idOf, previousOf } from './held-stream.js';
import { Holder, type Life } from './holder.js';
import { heldTopic, type Holdings } from './holdings.js';

/** Resolves when the group has got all that the cluster has acknowledged. */
export function awaitGroup({ operator, shards, delivered }: Holdings): Promise<void> {
  const ends = shards.map(({ values, acknowledged }) => idOf(values[acknowledged - 1] ?? ''));
  return operator.until('the end of the group', () => ends.every((id) => delivered.has(id)));
}

export class GroupMember extends Holder {
  constructor(at: () => Holdings, id: number) {
    super(at, id, 'member');
  }

  protected async hold({ client, clock }: Life): Promise<void> {
    const { random } = this;
    const consumer = client.consume(heldTopic, {
      group: 'holders',
      // With a long interval, the member has something to commit when it reaches the next cluster.
      commitIntervalMs: random.pick([300, 5000, 15_000]),
      sessionTimeoutMs: random.pick([4000, 10_000]),
    });
    /** By shard: the ids that this process has got since it last began anew. */
    const seen = new Map<number, Map<number, string>>();
    for await (const { shard, records } of consumer.pages({ recordsMax: 5 })) {
      await sleep(clock, random.chance(0.02) ? random.between(0, 8000) : 0);
      const ids = seen.get(shard) ?? new Map<number, string>();
      seen.set(shard, ids);
      for (const record of records) this.#process(record, ids);
    }
    this.broken('its loop has ended unasked');
  }

  #process({ seq, text }: LogRecord, ids: Map<number, string>): void {
    const { delivered } = this.at();
    const [id, previous] = [idOf(text), previousOf(text)];
    const require = (holds: boolean, but: string): void =>
      this.cluster.verdict.require(holds, 'every-record-reaches-the-group', () => `${this.name} gets "${id}", ${but}`);
    require(seq === 0 || delivered.has(previous), `and "${previous}" has reached no member`);
    // A member that takes over from another one does not check what it had read before that.
    if (!ids.has(seq - 1) && !ids.has(seq)) ids.clear();
    require((ids.get(seq - 1) ?? previous) === previous, `and went on after "${ids.get(seq - 1)}"`);
    require((ids.get(seq) ?? id) === id, `in the place of "${ids.get(seq)}"`);
    ids.set(seq, id);
    delivered.add(id);
  }
}
