/** Alerts on three nodes: how soon a line is notified, and what many rules do beside a fleet. docs/overview/benchmarks.md has the method. */
import { setTimeout as delay } from 'node:timers/promises';
import { readPieces } from '../corpus/corpus.js';
import { Fleet } from '../fleet/fleet.js';
import { push } from '../fleet/senders.js';
import { benchCommand, positiveArgument, type CommonFlags } from '../support/flags.js';
import { startCluster, topic } from '../support/nodes.js';
import { usageOfTree } from '../support/proc.js';
import { scratchDirectory } from '../support/scratch.js';
import { latencies } from '../support/statistics.js';
import { Probe, probeGroup } from './probe.js';
import { fleetRules } from './rules.js';

const flags = benchCommand('alerts')
  .description('It fails after an election, or if a notification does not come.')
  .option('--rules <n>', 'half with a log query, and half with a metric query', positiveArgument, 1000)
  .option('--interval <n>', 'seconds between the evaluations of a metric query', positiveArgument, 60)
  .option('--rate <n>', "the fleet's lines a second", positiveArgument, 5000)
  .option('--seconds <n>', 'the time with the rules; each of the two parts before takes a sixth', positiveArgument, 130)
  .parse()
  .opts<CommonFlags & Record<'rules' | 'interval' | 'rate' | 'seconds', number>>();
const { rate, seconds } = flags;

const connections = 32;
/** Each sample of `nodejs_eventloop_lag_max_seconds` includes it. */
const lagSamplingMs = 100;
const delayMetric = 'logboom_alert_evaluation_delay_seconds';

const { pieces } = readPieces();
const probe = new Probe();
const webhookUrl = await probe.listen();
const cluster = await startCluster(scratchDirectory(flags.directory), {
  flags: ['--api-enabled=true', `--alerts-webhook-urls=${webhookUrl}`],
});
const { client, nodes } = cluster;

/** The same pods every time, with lines of the coming seconds. */
function fleetFor(forSeconds: number): Fleet {
  const startMs = Date.now();
  const lines = Math.ceil(rate * forSeconds);
  return new Fleet({ lines, linesPerRequest: 10, seed: 1, startMs, endMs: startMs + 1000 * forSeconds }, pieces);
}

/** Through all nodes in turn, as behind a load balancer. Answers the lines a second. */
async function sendFleet(forSeconds: number): Promise<number> {
  let pushes = 0;
  const system = {
    get pushUrl() {
      return `${nodes[pushes++ % nodes.length]!.apiUrl}/loki/api/v1/push`;
    },
  };
  const [progress, startedMs] = [{ sent: new Map(), acknowledged: new Map() }, performance.now()];
  await push({ fleet: fleetFor(forSeconds), system, progress, linesPerSecond: rate }, connections);
  return (1000 * rate * forSeconds) / (performance.now() - startedMs);
}

/** Reading the metrics resets the longest pause. */
async function observe() {
  const pages = await Promise.all(nodes.map((node) => node.metrics()));
  const terms = await cluster.terms();
  return {
    atMs: performance.now(),
    terms,
    cpuSeconds: nodes.reduce((sum, { pid }) => sum + usageOfTree(pid).cpuSeconds, 0),
    pauseMs: 1000 * Math.max(...pages.map((page) => page.sum('nodejs_eventloop_lag_max_seconds'))) - lagSamplingMs,
    sum: (name: string, labels?: string): number => pages.reduce((sum, page) => sum + page.sum(name, labels), 0),
  };
}

async function measure(forSeconds: number, work: () => Promise<number>) {
  const before = await observe();
  const [timesMs, linesPerSecond] = await Promise.all([probe.measure(client, forSeconds), work()]);
  const after = await observe();
  const grown = (name: string, labels?: string): number => after.sum(name, labels) - before.sum(name, labels);
  const evaluations = (outcome: string): number => grown('logboom_alert_evaluations_total', `"${outcome}"`);
  const ticks = grown(`${delayMetric}_count`);
  const { p50Ms, maxMs } = latencies(timesMs);
  const elections = after.terms - before.terms;
  if (elections !== 0 || maxMs === Infinity) {
    console.error(`FAILED: ${maxMs === Infinity ? 'a notification did not come' : `${elections} elections`}`);
    process.exitCode = 1;
  }
  return {
    'lines a second': linesPerSecond,
    'append to notification, median ms': p50Ms,
    'append to notification, longest ms': maxMs,
    elections,
    'longest pause of a main thread, ms': Math.max(0, after.pauseMs),
    'CPU of the nodes, % of a core': (100_000 * (after.cpuSeconds - before.cpuSeconds)) / (after.atMs - before.atMs),
    evaluations: evaluations('ok'),
    'evaluations that failed': evaluations('failed'),
    'evaluations that were skipped': evaluations('skipped'),
    'lateness of evaluations, mean ms': ticks && (1000 * grown(`${delayMetric}_sum`)) / ticks,
    'evaluations over 1 s late': ticks - grown(`${delayMetric}_bucket`, 'le="1"'),
    'evaluations over 10 s late': ticks - grown(`${delayMetric}_bucket`, 'le="10"'),
    'rules that fail at the end': after.sum('logboom_alert_rules', '"err"'),
    'rules not yet evaluated at the end': after.sum('logboom_alert_rules', '"unknown"'),
    'alerts at the end': after.sum('logboom_alert_active'),
  };
}

try {
  // A leadership that returns to its preferred node would count as an election.
  await client.cluster.setSetting('leader-return-delay-ms', '3600000');
  await client.topics.create(topic, { shards: nodes.length, ifNotExists: true });
  await client.alerts.apply('probe', [probeGroup]);
  const briefly = seconds / 6;
  // The first lines start the threads and the compiler.
  await Promise.all([probe.measure(client, briefly / 2), sendFleet(briefly / 2)]);
  await delay(1000);
  const withRules = async (): Promise<number> => {
    const groups = fleetRules(fleetFor(1).pods, flags.rules, 1000 * flags.interval);
    return (await Promise.all([sendFleet(seconds), client.alerts.apply('fleet', groups)]))[0];
  };
  const parts = Object.entries({
    'one rule': await measure(briefly, () => Promise.resolve(0)),
    'and the fleet': await measure(briefly, () => sendFleet(briefly)),
    [`and ${flags.rules} rules`]: await measure(seconds, withRules),
  });
  const rows: Record<string, Record<string, number>> = {};
  for (const [part, figures] of parts)
    for (const [name, value] of Object.entries(figures)) (rows[name] ??= {})[part] = Math.round(value);
  console.table(rows);
} finally {
  await cluster.discard();
  probe.close();
}
