/** The values of the gauges of groups, on a real node. */
import { expect, test } from 'vitest';
import { SkippingClock } from '../../support/skipping-clock.js';
import { startTestNode } from '../../support/test-node.js';
import { append, callsOf, commitAlone, TestMember } from './support.js';

const sessionTimeoutMs = 30 * 60_000;

async function withNode() {
  const clock = new SkippingClock();
  const { node, metrics } = await startTestNode({ start: { environment: { clock } } });
  /** Without `logboom_group_`. Asking again and again leads to the next report. */
  const gauges = async (): Promise<Record<string, number>> => {
    clock.skip(1000);
    const samples = (await metrics()).matchAll(/^logboom_group_((?:lag|lost|members|unreported)\S*) (\S+)$/gm);
    return Object.fromEntries([...samples].map(([, series = '', value]) => [series, Number(value)]));
  };
  return { clock, call: callsOf(() => node.api), gauges };
}

const gaugesOf = (topic: string, values: Record<string, number>): Record<string, number> =>
  Object.fromEntries(Object.entries(values).map(([name, value]) => [`${name}{group="g",topic="${topic}"}`, value]));

test('lag is the age of the oldest unread record of any shard; losses add up; members count by topic', async () => {
  const { clock, call, gauges } = await withNode();
  await call('CreateTopic', { name: 't', shards: 2 });
  await call('CreateTopic', { name: 'u' });
  // The records are 50 s, 35 s and 20 s old. A jump of the clock by over a minute would pause retention.
  for (const [stream, count] of [
    ['t', 2],
    ['t#1', 3],
    ['t', 4],
  ] as const) {
    await append(call, stream, count);
    clock.nowMs += 15_000;
  }
  clock.nowMs += 5000;
  await commitAlone(call, 'g', { nextSeq: 2 });
  await commitAlone(call, 'g', { shard: 1, nextSeq: 1 });
  const alone = gaugesOf('t', { lag_records: 6, lag_seconds: 35, lost_records: 0, members: 0 });
  await expect.poll(gauges).toEqual({ ...alone, unreported_topics: 0 });

  const members = [['t'], ['t', 'u']].map((topics, id) => new TestMember(call, `m${id}`, { topics, sessionTimeoutMs }));
  for (const member of members) await member.beat();
  await expect.poll(gauges).toMatchObject({
    ...gaugesOf('t', { members: 2 }),
    ...gaugesOf('u', { members: 1, lag_records: 0, lag_seconds: 0 }),
  });

  await call('UpdateTopic', { name: 't', retentionAgeMs: 30_000 });
  await expect.poll(gauges).toMatchObject(gaugesOf('t', { lag_records: 4, lag_seconds: 20, lost_records: 2 }));
  await call('UpdateTopic', { name: 't', retentionAgeMs: 15_000 });
  await expect.poll(gauges).toMatchObject(gaugesOf('t', { lag_records: 0, lag_seconds: 0, lost_records: 6 }));

  for (const member of members) await member.leave();
  await call('DeleteGroup', { group: 'g' });
  await expect.poll(gauges).toEqual({ unreported_topics: 0 });
});

test('the pairs of a group and a topic beyond 500 are counted as unreported', async () => {
  const { call, gauges } = await withNode();
  const topics = Array.from({ length: 85 }, (_, index) => `t${index}`);
  const members = [...'abcdef'].map((group) => new TestMember(call, 'm', { group, topics, sessionTimeoutMs }));
  for (const member of members) await member.beat();
  await expect.poll(gauges).toMatchObject({ unreported_topics: 10 });
  await members[0]!.leave();
  await call('DeleteGroup', { group: 'a' });
  await expect.poll(gauges).toMatchObject({ unreported_topics: 0 });
});
