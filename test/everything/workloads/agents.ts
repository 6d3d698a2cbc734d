/** Two agents follow files that rotate in all of logrotate's ways. A line counts as acknowledged once it is in its file. */
import { realpathSync } from 'node:fs';
import path from 'node:path';
import { AgentProcess, ledgerOf } from '../../integration/agent/agent-process.js';
import { NumberedLog, rotations } from '../../integration/agent/numbered-log.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import { AuditedTopic } from '../audited-topic.js';
import type { Gauges } from '../gauges.js';
import type { Run, Workload } from '../run.js';
import type { Site } from '../site.js';

const writesPerSecond = 10;
const writesPerRotation = 15;

/** The line's number, and the name of its file. */
const keyOf = (line: string): string => line.split(' ', 2).join(' ');

export async function agents(
  run: Run,
  site: Site,
  gauges: Gauges,
): Promise<Workload & { readonly topic: AuditedTopic }> {
  const random = run.random();
  const logs = new Map<string, NumberedLog>();
  const topic = await AuditedTopic.create(run, site, {
    name: 'files',
    shards: 2,
    delivery: 'exactly once',
    retentionMs: run.plan.retentionMs,
    keyOf: ({ text }) => {
      const fault = logs.get(text.split(' ')[1] ?? '')?.check(text);
      if (fault !== undefined) run.found('files: out of order', fault);
      return keyOf(text);
    },
  });
  const tokenFile = site.tokenFileOf('sender');
  const processes = ['web-1', 'web-2'].map((name) => {
    const directory = realpathSync(temporaryDirectory());
    for (const [at, rotation] of rotations.entries())
      logs.set(`${name}-${at}.log`, new NumberedLog(path.join(directory, `${name}-${at}.log`), rotation, false));
    const agent = new AgentProcess(site.cluster.hosts.map(({ address }) => address).join(','), {
      name,
      tls: { caFile: site.caFile },
      tokenFile,
      pipelines: [{ name: 'files', topic: topic.name, files: `${directory}/*.log` }],
    });
    agent.start();
    gauges.watchProcess(`agent ${name}`, agent.pid!);
    return agent;
  });

  const change = (log: NumberedLog, act: () => void): void => {
    const first = log.written;
    act();
    for (let number = first; number < log.written; number++) {
      const line = log.line(number);
      topic.ledger.sent(keyOf(line), line);
      topic.ledger.acknowledged(keyOf(line));
    }
    run.count('lines in files', log.written - first);
  };
  const allStored = async (): Promise<void> => {
    const missing = (): string | false =>
      [...logs.values()].find((log) => log.stored < log.written)?.describe() ?? false;
    await Promise.all(processes.map((agent) => agent.until(missing)));
  };
  // An agent knows nothing of a file that is rotated away before it has started.
  for (const log of logs.values()) change(log, () => log.write(1));
  await allStored();

  return {
    name: 'agents',
    topic,
    async work() {
      const linesPerWrite = Math.ceil(run.plan.rate / 5 / writesPerSecond);
      while (await run.rest(1000 / writesPerSecond)) {
        if (processes.some(({ pid }) => pid === undefined)) throw new Error('an agent has ended by itself');
        const log = random.pick([...logs.values()]);
        change(log, () => log.write(linesPerWrite));
        if (random.below(writesPerRotation) > 0) continue;
        change(log, () => log.rotate(random));
        run.count('rotations');
      }
      await allStored();
    },
    async check() {
      const losses = await run.persist('last reads', () => ledgerOf(site.owner));
      for (const loss of losses) run.found('an agent reports a loss', JSON.stringify(loss));
      return `${losses.length} losses reported`;
    },
  };
}
