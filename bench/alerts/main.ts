/** Alerts on three nodes: how soon a line is notified, and what many rules do beside a fleet. docs/overview/benchmarks.md has the method. */
import { tmpdir } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { LogboomClient } from '../../src/client/index.js';
import { freePorts } from '../../test/integration/support/free-ports.js';
import { MetricsPage } from '../../test/integration/support/metrics.js';
import { readPieces } from '../corpus/corpus.js';
import { Fleet } from '../fleet/fleet.js';
import { push } from '../fleet/senders.js';
import { topic } from '../ingest/servers.js';
import { ClusterProcesses } from '../support/cluster-process.js';
import { usageOfTree } from '../support/proc.js';
import { latencies } from '../support/statistics.js';
import { Probe, probeGroup } from './probe.js';
import { fleetRules } from './rules.js';

const usage = `usage: npm run bench -- alerts [FLAGS]
  --rules N     half with a log query, and half with a metric query (1000)
  --interval N  seconds between the evaluations of a metric query (60)
  --rate N      the fleet's lines a second (5000)
  --seconds N   with the rules (130); each of the two parts before takes a sixth of it
It fails after an election, or if a notification takes over 2 s.`;

const text = (otherwise: string) => ({ type: 'string', default: otherwise }) as const;
const { values } = parseArgs({
  options: {
    ...{ rules: text('1000'), interval: text('60'), rate: text('5000'), seconds: text('130') },
    help: { type: 'boolean' },
  },
});
const [ruleCount, intervalSeconds, rate, seconds] = [values.rules, values.interval, values.rate, values.seconds].map(
  Number,
) as [number, number, number, number];
if (values.help || ![ruleCount, intervalSeconds, rate, seconds].every((each) => Number.isInteger(each) && each > 0)) {
  console.error(usage);
  process.exit(2);
}

const notificationMsMax = 2000;
const connections = 32;
/** Each sample of `nodejs_eventloop_lag_max_seconds` includes it. */
const lagSamplingMs = 100;
const delayMetric = 'logboom_alert_evaluation_delay_seconds';

const { pieces } = readPieces();
const probe = new Probe();
const webhookUrl = await probe.listen();
const firstApiPort = await freePorts(3);
const cluster = await ClusterProcesses.start({
  parentDirectory: tmpdir(),
  flags: ['--api-enabled=true', `--alerts-webhook-urls=${webhookUrl}`],
  flagsOfNode: (index) => [`--api-port=${firstApiPort + index}`],
});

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
      return `http://127.0.0.1:${firstApiPort + (pushes++ % cluster.nodes.length)}/loki/api/v1/push`;
    },
  };
  const [progress, startedMs] = [{ sent: new Map(), acknowledged: new Map() }, performance.now()];
  await push({ fleet: fleetFor(forSeconds), system, progress, linesPerSecond: rate }, connections);
  return (1000 * rate * forSeconds) / (performance.now() - startedMs);
}

/** Reading the metrics resets the longest pause. */
async function observe(client: LogboomClient) {
  const pages = await Promise.all(cluster.nodes.map(async (node) => new MetricsPage(await node.metrics())));
  const { leaders } = await client.cluster.describe();
  return {
    atMs: performance.now(),
    terms: leaders.reduce((sum, { term }) => sum + term, 0),
    cpuSeconds: cluster.nodes.reduce((sum, { pid }) => sum + usageOfTree(pid).cpuSeconds, 0),
    pauseMs: 1000 * Math.max(...pages.map((page) => page.sum('nodejs_eventloop_lag_max_seconds'))) - lagSamplingMs,
    sum: (name: string, labels?: string): number => pages.reduce((sum, page) => sum + page.sum(name, labels), 0),
  };
}

async function measure(client: LogboomClient, forSeconds: number, work: () => Promise<number>) {
  const before = await observe(client);
  const [timesMs, linesPerSecond] = await Promise.all([probe.measure(client, forSeconds), work()]);
  const after = await observe(client);
  const grown = (name: string, labels?: string): number => after.sum(name, labels) - before.sum(name, labels);
  const evaluations = (outcome: string): number => grown('logboom_alert_evaluations_total', `"${outcome}"`);
  const ticks = grown(`${delayMetric}_count`);
  const { p50Ms, maxMs } = latencies(timesMs);
  const elections = after.terms - before.terms;
  if (elections !== 0 || maxMs > notificationMsMax) {
    console.log(
      `MISSED: the longest notification took ${Math.round(maxMs)} ms (limit ${notificationMsMax}), with ${elections} elections (limit 0)`,
    );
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
  const client = cluster.client({ deadlineMs: 60_000 });
  // A leadership that returns to its preferred node would count as an election.
  await client.cluster.setSetting('leader-return-delay-ms', '3600000');
  await client.topics.create(topic, { shards: cluster.nodes.length, ifNotExists: true });
  await client.alerts.apply('probe', [probeGroup]);
  const briefly = seconds / 6;
  // The first lines start the threads and the compiler.
  await Promise.all([probe.measure(client, briefly / 2), sendFleet(briefly / 2)]);
  await delay(1000);
  const withRules = async (): Promise<number> => {
    const groups = fleetRules(fleetFor(1).pods, ruleCount, 1000 * intervalSeconds);
    return (await Promise.all([sendFleet(seconds), client.alerts.apply('fleet', groups)]))[0];
  };
  const parts = Object.entries({
    'one rule': await measure(client, briefly, () => Promise.resolve(0)),
    'and the fleet': await measure(client, briefly, () => sendFleet(briefly)),
    [`and ${ruleCount} rules`]: await measure(client, seconds, withRules),
  });
  const rows: Record<string, Record<string, number>> = {};
  for (const [part, figures] of parts)
    for (const [name, value] of Object.entries(figures)) (rows[name] ??= {})[part] = Math.round(value);
  console.table(rows);
} finally {
  await cluster.stop();
  probe.close();
}
