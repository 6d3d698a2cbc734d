/** Statements on each node in turn: the fleet by event time and label, and any topic by position. */
import type { Question } from '../../../bench/fleet/questions.js';
import type { SqlParameter, SqlRow } from '../../../src/client/index.js';
import type { AuditedTopic } from '../audited-topic.js';
import type { Run, Workload } from '../run.js';
import { deadlineMs, nodeIds, type Site } from '../site.js';
import type { FleetSenders } from './fleet.js';

export function statements(run: Run, site: Site, fleet: FleetSenders, topics: readonly AuditedTopic[]): Workload {
  const random = run.random();
  const clients = nodeIds.map((node) => site.cluster.client(site.as('reader'), node));
  const query = async (statement: string, parameters: SqlParameter[]): Promise<readonly SqlRow[]> =>
    (await random.pick(clients).sql.query(statement, { parameters, deadlineMs })).rows;

  const byApplication = (questions: Question[]): Question => ({
    ...questions.find(({ by }) => by === 'app')!,
    name: 'SQL by application',
  });
  const byTime = (): Promise<boolean> =>
    fleet.verify(random, byApplication, async (_, { startMs, endMs }) => {
      const statement = `SELECT attributes->>'app' AS app, count(*) AS n FROM fleet WHERE time >= $1 AND time < $2 GROUP BY 1`;
      const rows = await query(statement, [new Date(startMs), new Date(endMs)]);
      return new Map(rows.map(({ app, n }) => [app as string, Number(n)]));
    });

  const byPosition = async ({ name, ledger, retentionMs }: AuditedTopic, shard: number): Promise<boolean> => {
    const beganMs = Date.now();
    const range = ledger.appendedBetween(shard, retentionMs === 0 ? 0 : beganMs - retentionMs / 2, beganMs);
    const statement = `SELECT count(*) AS records, coalesce(sum(strlen(line)), 0)::BIGINT AS bytes FROM ${name} WHERE shard = $1 AND seq >= $2 AND seq < $3`;
    const [row] = await query(statement, [shard, range.from, range.to]);
    const expected = ledger.totalsOf(range, beganMs);
    if (expected === undefined || (retentionMs > 0 && Date.now() - beganMs >= retentionMs / 2)) return false;
    if (row?.['records'] !== expected.records || row['bytes'] !== expected.bytes)
      run.found('a wrong answer', `SQL on ${name}: ${JSON.stringify({ range, row, expected })}`);
    return true;
  };

  let turn = 0;
  const step = (): Promise<boolean> => {
    const topic = random.pick(topics);
    return turn++ % 2 === 0 ? byTime() : byPosition(topic, random.pick(topic.ledger.retained).shard);
  };
  return { name: 'SQL', work: () => run.repeat('SQL answers', 5000, step) };
}
