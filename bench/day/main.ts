/** What a steady, modest load and one open dashboard cost: docs/overview/benchmarks.md has the method. */
import { readPieces } from '../corpus/corpus.js';
import { Comparison, comparisonCommand, type ComparisonFlags, type SystemName } from '../driver/comparison.js';
import { peerTitle } from '../driver/report.js';
import { countArgument, positiveArgument } from '../support/flags.js';
import type { Figures } from '../support/statistics.js';
import { measureDay, type Day } from './measure.js';

type Numbers = Record<'nodes' | 'rate' | 'perRequest' | 'refresh' | 'warmUp' | 'seconds', number>;

const listArgument = (text: string): number[] => text.split(',').map(positiveArgument);
const flags = comparisonCommand('day')
  .option('--topics <n,n>', 'one run for each number of topics', listArgument, [1, 200, 2000])
  .option('--nodes <n>', 'with more than one, Logboom is measured alone', positiveArgument, 1)
  .option('--rate <n>', 'lines a second', positiveArgument, 1000)
  .option('--per-request <n>', 'lines that a pod sends at once', positiveArgument, 5)
  .option('--refresh <n>', 'seconds between two refreshes of the dashboard; 0 closes it', countArgument, 5)
  .option('--warm-up <n>', 'seconds before the measurement', countArgument, 60)
  .option('--seconds <n>', 'the length of the measurement', positiveArgument, 60)
  .parse()
  .opts<ComparisonFlags & Numbers & { topics: number[] }>();

const comparison = new Comparison({ ...flags, peer: flags.peer && flags.nodes === 1 });
const { origin, pieces } = readPieces();
const day: Omit<Day, 'topics'> = {
  pieces,
  linesPerSecond: flags.rate,
  linesPerRequest: flags.perRequest,
  refreshMs: 1000 * flags.refresh,
  warmUpMs: 1000 * flags.warmUp,
  lengthMs: 1000 * flags.seconds,
};

const costsByTopics = new Map<number, Figures>();

async function measure(name: SystemName, title: string, topics: number): Promise<void> {
  if (!comparison.names.includes(name)) return;
  console.log(`measuring ${title} for ${flags.warmUp + flags.seconds} s`);
  const system = await comparison.start(name);
  const costs = await measureDay(system, { ...day, topics });
  await system.stop();
  comparison.report.add(title, costs);
  if (name === 'logboom') costsByTopics.set(topics, costs);
  for (const [figure, ofTenth] of Object.entries(costsByTopics.get(topics / 10) ?? {}))
    comparison.report.add(title, { [`to a tenth of the topics: ${figure}`]: Number(costs[figure]) / ofTenth });
}

console.log(`${flags.rate} lines a second, ${flags.perRequest} at a time, from ${origin} and JSON`);
await comparison.run(async () => {
  // VictoriaLogs has no topics, so one run serves every comparison.
  await measure('victoria-logs', peerTitle, 1);
  for (const topics of flags.topics) await measure('logboom', topics === 1 ? 'one topic' : `${topics} topics`, topics);
});
