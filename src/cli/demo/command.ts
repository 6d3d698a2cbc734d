import { setTimeout as delay } from 'node:timers/promises';
import { InvalidArgumentError, Option, type Command } from 'commander';
import type { TopicAppender } from '../../client/index.js';
import { withAction, type Action } from '../common/action.js';
import { durationArgument, positiveArgument, toJsonLine } from '../common/context.js';
import { plural } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { addExtras } from './extras.js';
import { demoTopics, linesOfSecond } from './shop.js';

const rateMax = 10_000;

const examples = `
Writes the logs of a made-up web shop to a running node: an access log to the
topic demo_web, four services to demo_shop, and a database to demo_db. Every 25
minutes the shop's payments fail for a while. The topics keep a day of records;
\`logboom topic delete NAME\` removes one. The demo also adds a dashboard, and
an alert rule that is silenced, so that no receiver hears of it.

Examples:
  logboom demo
  logboom demo --history 6h --rate 20
  logboom demo --no-follow
`;

function rateArgument(text: string): number {
  const rate = positiveArgument(text);
  if (rate > rateMax) throw new InvalidArgumentError(`it must be at most ${rateMax}`);
  return rate;
}

function historyArgument(text: string): number {
  const historyMs = durationArgument(text);
  if (historyMs > 7 * 24 * 3_600_000) throw new InvalidArgumentError('it must be at most 7d');
  return historyMs;
}

export function addDemoCommand(program: Command, io: CommandIo): void {
  const history = new Option('--history <duration>', 'time span of past logs to generate first');
  const command = program
    .command('demo')
    .description('fill a node with made-up logs, and keep them coming')
    .addOption(history.argParser(historyArgument).default(3_600_000, '1h'))
    .option('--rate <n>', 'simulated requests per second; each logs about three lines', rateArgument, 5)
    .option('--no-follow', 'exit after generating the past logs');
  withAction(command, io, examples, runDemo);
}

interface DemoOptions {
  readonly history: number;
  readonly rate: number;
  readonly follow: boolean;
}

/** A demo that is forgotten must not fill the disk. */
const retention = { retentionAgeMs: 24 * 3_600_000, retentionBytes: 256 * 2 ** 20 };
/** After the machine has slept, the demo generates at most this much of the missed time. */
const catchUpMsMax = 60_000;

const suggestions = `
Open the console at the address that the node printed, or try:

  logboom search ${demoTopics.shop} timeout --since 1h
  logboom query 'status>=500 OR timeout' --reverse --limit 20
  logboom patterns ${demoTopics.shop} --since 1h
  logboom tail ${demoTopics.web}
  logboom query 'sum by (service) (count_over_time({topic="${demoTopics.shop}"} |= "error" [1h]))'
`;

const wholeSecond = (timeMs: number): number => Math.floor(timeMs / 1000) * 1000;

/** Appends the lines of the made-up shop: first those of the past, then those of each second as it ends. */
const runDemo: Action<DemoOptions> = async (client, context, _, options) => {
  const { signal, output } = context;
  const topics = Object.values(demoTopics);
  const appenders = new Map<string, TopicAppender>();
  let nextMs = wholeSecond(Date.now() - options.history);

  const appendUntilNow = async (): Promise<number> => {
    let count = 0;
    for (const endMs = wholeSecond(Date.now()); nextMs < endMs && !signal.aborted; nextMs += 1000) {
      for (const { topic, timeMs, ...fields } of linesOfSecond(nextMs, options.rate, Math.random)) {
        const appender = appenders.get(topic) as TopicAppender;
        if (appender.full) await appender.ready();
        appender.enqueue({ ...fields, timestampNanos: BigInt(timeMs) * 1_000_000n });
        count += 1;
      }
    }
    await Promise.all([...appenders.values()].map((appender) => appender.flush()));
    return count;
  };

  try {
    for (const topic of topics) {
      const wanted = { ...retention, shards: topic === demoTopics.shop ? 3 : 1, ifNotExists: true, signal };
      const { shards } = await client.topics.create(topic, wanted);
      // A second run fills only the time since the first, so that no minute has its lines twice.
      for (const { lastAppendMs = 0 } of shards) nextMs = Math.max(nextMs, wholeSecond(lastAppendMs));
      const onInterruption = ({ message }: Error): void => context.note(`${topic}: ${message}; trying again`);
      appenders.set(topic, await client.topicAppender(topic, { signal, onInterruption }));
    }
    const records = await appendUntilNow();
    const summary = `appended ${plural(records, 'record')} to ${topics.join(', ')}\n`;
    await output.write(context.format === 'json' ? toJsonLine({ records, topics }) : summary);
    await addExtras(client, context);
    context.note(`${suggestions}${options.follow ? '\nNew lines keep coming until Ctrl-C.' : ''}`.trimEnd());
    while (options.follow) {
      await delay(1000 - (Date.now() % 1000), undefined, { signal });
      nextMs = Math.max(nextMs, wholeSecond(Date.now() - catchUpMsMax));
      await appendUntilNow();
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  }
};
