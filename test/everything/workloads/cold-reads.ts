/** Reads of records that are beyond their topic's local age, and within its retention. */
import { isLogboomError } from '../../../src/client/index.js';
import type { AuditedTopic } from '../audited-topic.js';
import type { Run, Workload } from '../run.js';
import type { Site } from '../site.js';

const recordsMax = 2000;

export function coldReads(run: Run, site: Site, topics: readonly AuditedTopic[]): Workload {
  const random = run.random();
  const client = site.cluster.client(site.as('reader'));
  const step = async (): Promise<boolean> => {
    const topic = random.pick(topics);
    const { ledger, retentionMs } = topic;
    const startMs = retentionMs === 0 ? 0 : Date.now() - 0.9 * retentionMs;
    const old = ledger.appendedBetween(random.pick(ledger.retained).shard, startMs, Date.now() - run.plan.localAgeMs);
    if (old.from >= old.to) return false;
    const from = random.between(old.from, old.to - 1);
    try {
      await topic.reread('a cold read', client, { ...old, from, to: Math.min(old.to, from + recordsMax) });
      return true;
    } catch (error) {
      if (isLogboomError(error, 'RECORD_TRIMMED') && topic.mayHaveExpired(startMs)) return false;
      throw error;
    }
  };
  return { name: 'cold reads', work: () => run.repeat('cold reads', 2000, step) };
}
