/** All that users do with a cluster, at once and for long, while nodes are killed. main.ts has the options. */
import { expect, test } from 'vitest';
import { installedProgram } from '../integration/support/installed-program.js';
import { patienceMs } from '../support/patience.js';
import { faults } from './faults.js';
import { Gauges } from './gauges.js';
import { leaveNothingBehind } from './leave-nothing.js';
import { planOf } from './plan.js';
import { Run, type Workload } from './run.js';
import { startSite } from './site.js';
import { Access } from './workloads/access.js';
import { agents } from './workloads/agents.js';
import { alerts } from './workloads/alerts.js';
import { assistant } from './workloads/assistant.js';
import { coldReads } from './workloads/cold-reads.js';
import { dashboards } from './workloads/dashboards.js';
import { erasure } from './workloads/erasure.js';
import { lakeExport } from './workloads/export.js';
import { FleetSenders } from './workloads/fleet.js';
import { kafkaGroup } from './workloads/kafka-group.js';
import { Orders } from './workloads/orders.js';
import { quietTopics } from './workloads/quiet-topics.js';
import { recording } from './workloads/recording.js';
import { savedViews } from './workloads/saved-views.js';
import { shippers } from './workloads/shippers.js';
import { statements } from './workloads/sql.js';

const [s3, python] = [installedProgram('s3'), installedProgram('confluent')];
const plan = planOf(process.env);

const countsOf = ({ done }: Run): string =>
  [...done]
    .filter(([name]) => !name.startsWith('looks at'))
    .map(([name, count]) => `${count} ${name}`)
    .join(', ');

/** Answers whether the run has lasted to its end. A workload that fails ends it. */
async function work(run: Run, workloads: readonly Workload[], gauges: Gauges): Promise<boolean> {
  let hasFailed = false;
  run.begin();
  const working = workloads.map((workload) =>
    workload.work().catch((error: unknown) => {
      run.found(`${workload.name} cannot go on`, String(error));
      hasFailed = true;
      run.end();
    }),
  );
  for (let atMs = 60_000; atMs <= plan.lengthMs && (await run.pause(atMs - run.elapsedMs)); atMs += 60_000)
    run.say(`${run.findings.length} findings; ${gauges.progress()}; ${countsOf(run)}`);
  const hasLasted = !run.isOver;
  run.end();
  await Promise.all(working);
  return hasLasted && !hasFailed;
}

async function check(run: Run, workloads: readonly Workload[]): Promise<void> {
  for (const workload of workloads) {
    try {
      if (workload.check) run.say(`${workload.name}: ${await workload.check()}`);
    } catch (error) {
      run.found(`${workload.name}: the last check has failed`, String(error));
    }
  }
}

test.skipIf(s3 === '' || python === '')(
  'every acknowledged record is accounted for, and the nodes level off',
  { timeout: plan.lengthMs + 6 * patienceMs },
  async ({ onTestFinished }) => {
    leaveNothingBehind();
    const run = new Run(plan);
    run.say(
      `seed ${plan.seed}, ${plan.lengthMs / 60_000} minutes, ${plan.rate / plan.stretch} lines a second, retention ${plan.retentionMs / 1000} s`,
    );
    const site = await startSite(plan);
    // Hooks run last to first, so the run is over before its nodes are killed.
    onTestFinished(() => run.end());
    const gauges = new Gauges(run, site);
    const nodes = faults(run, site);
    const fleet = await FleetSenders.create(run, site);
    const files = await agents(run, site, gauges);
    const orders = await Orders.create(run, site);
    const shipping = await shippers(run, site);
    const topics = [fleet.topic, files.topic, orders.topic, ...shipping.topics];
    // This is the order of the last checks: those of the topics end their retention, and that of the erasure stops the nodes.
    const workloads = [
      ...topics,
      await quietTopics(run, site),
      fleet,
      files,
      orders,
      await kafkaGroup(run, site, { python, topic: fleet.topic, members: 2 }),
      await kafkaGroup(run, site, { python, topic: files.topic, members: 1 }),
      await lakeExport(run, site, fleet.topic),
      new Access(run, site),
      savedViews(run, site),
      await assistant(run, site, fleet),
      await recording(run, site, orders.topic),
      await alerts(run, site, orders),
      dashboards(run, site, fleet),
      statements(run, site, fleet, topics),
      coldReads(run, site, topics),
      erasure(run, site, orders),
      shipping,
      nodes,
      gauges,
    ];

    if (await work(run, workloads, gauges)) {
      for (const topic of topics) await topic.caughtUp();
      await check(run, workloads);
    } else run.found('the run has ended early', 'the last checks are left out');

    run.say(`done: ${countsOf(run)}`);
    for (const [name, { count, cause }] of run.retried)
      run.say(`tried again: ${count} ${name}, last after ${cause.slice(0, 200)}`);
    run.say(['levels, from the start to the end; the middle third, and the last:', ...gauges.table].join('\n'));
    const repeat = `npm run everything -- --minutes ${plan.lengthMs / 60_000 / plan.stretch} --rate ${plan.rate} --seed ${plan.seed} --stretch ${plan.stretch}`;
    if (run.findings.length > 0) expect.fail([`\`${repeat}\` has found:`, ...run.findings].join('\n  '));
  },
);
