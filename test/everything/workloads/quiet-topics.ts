/** Many topics get a line now and then. Their tiny segments are merged, while the search language must find each line once. */
import type { TopicAppender } from '../../../src/client/index.js';
import { patienceMs } from '../../support/patience.js';
import { AuditedTopic } from '../audited-topic.js';
import type { Run, Workload } from '../run.js';
import { deadlineMs, nodeIds, type Site } from '../site.js';

const roundEveryMs = 4000;

const lineOf = (round: number, job: number): string => `round=${round} job=${job} ${job % 3 === 0 ? 'idle' : 'busy'}`;

export async function quietTopics(run: Run, site: Site): Promise<Workload> {
  const { retentionMs, stretch } = run.plan;
  // A shorter run seals each topic more often, so it has fewer. Half an hour has 24.
  const topicCount = Math.ceil(retentionMs / stretch / 15_000);
  const random = run.random();
  const sender = site.cluster.client(site.as('sender'));
  const readers = nodeIds.map((node) => site.cluster.client(site.as('reader'), node));
  const jobs: { readonly topic: AuditedTopic; readonly appender: TopicAppender }[] = [];
  for (let job = 0; job < topicCount; job++) {
    const topic = await AuditedTopic.create(run, site, {
      name: `job-${job}`,
      shards: 1,
      delivery: 'exactly once',
      retentionMs,
      // The local age seals them, and a merged segment spans at most a quarter of the retention.
      localAgeMs: retentionMs / 10,
      lookEveryMs: 10_000,
      keyOf: ({ text }) => text,
    });
    jobs.push({ topic, appender: await sender.topicAppender(topic.name, { giveUpAfterMs: patienceMs }) });
  }
  /** When each round began whose lines are all acknowledged. */
  const roundsMs: number[] = [];

  const appendRounds = async (): Promise<void> => {
    while (await run.rest(roundEveryMs)) {
      const beganMs = Date.now();
      await Promise.all(
        jobs.map(async ({ topic, appender }, job) => {
          const value = lineOf(roundsMs.length, job);
          topic.ledger.sent(value, value);
          const { shard, seq } = await appender.append({ value });
          topic.ledger.acknowledged(value, { shard, seq });
        }),
      );
      roundsMs.push(beganMs);
      run.count('quiet lines', topicCount);
    }
    run.requireLately('quiet lines');
  };

  const search = async (): Promise<boolean> => {
    const [oldest, to] = [roundsMs.findIndex((ms) => ms > Date.now() - 0.8 * retentionMs), roundsMs.length];
    if (oldest < 0) return false;
    const [from, reader] = [random.between(oldest, to - 1), random.pick(readers)];
    const text = `topic:job-* round>=${from} round<${to} (BUSY OR job:0)`;
    const { query } = await reader.search.compile(text, { deadlineMs });
    const found: string[] = [];
    for await (const hit of reader.search.hits(query, { deadlineMs })) found.push(hit.text);
    if (jobs[0]!.topic.mayHaveExpired(roundsMs[from]!)) return false;
    const expected = jobs
      .flatMap((_, job) => Array.from({ length: to - from }, (_, at) => lineOf(from + at, job)))
      .filter((line) => /busy|job=0/.test(line));
    const distinct = new Set(found);
    const missing = expected.filter((line) => !distinct.has(line));
    if (missing.length > 0 || found.length !== expected.length)
      run.found(
        'a wrong answer',
        `${text} has ${found.length} of ${expected.length} lines; it lacks [${missing.join()}]`,
      );
    return true;
  };

  return {
    name: 'quiet topics',
    async work() {
      await Promise.all([
        appendRounds(),
        run.repeat('searches', 8000, search),
        ...jobs.map(({ topic }) => topic.work()),
      ]);
    },
    async check() {
      const accounts = await Promise.all(jobs.map(({ topic }) => topic.caughtUp().then(() => topic.check())));
      return `${topicCount} topics, the first with ${accounts[0]}`;
    },
  };
}
