/** Kills one node at a time, and once replaces one by an empty one. Any other end of a node is a finding. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { onTestFailed } from 'vitest';
import { settled } from '../integration/support/placement.js';
import type { ServerProcess } from '../integration/support/server-process.js';
import type { Run, Workload } from './run.js';
import { nodeIds, partitions, survivor, type Site } from './site.js';

const logDirectory = path.resolve(import.meta.dirname, '../../artifacts/everything');

export function faults(run: Run, { cluster, owner }: Site): Workload {
  const random = run.random();
  const lives: { readonly node: number; readonly process: ServerProcess }[] = [];
  const doomed = new Set<ServerProcess>();
  const watch = (node: number): void => {
    const { process } = cluster.node(node);
    lives.push({ node, process });
    void process.exited.then((exit) => {
      if (doomed.has(process) || run.isOver) return;
      run.found('a node has ended by itself', `node ${node}, ${JSON.stringify(exit)}: ${process.log.slice(-1200)}`);
      run.end();
    });
  };
  nodeIds.forEach(watch);
  // A process keeps only the end of its log, so the survivor's is read in each round.
  const errors = new Map<string, string>();
  const noteErrors = (process: ServerProcess): void => {
    for (const line of process.logLines)
      if (line['level'] === 'error' || line['level'] === 'fatal') errors.set(JSON.stringify(line), String(line['msg']));
  };
  onTestFailed(() => {
    rmSync(logDirectory, { recursive: true, force: true });
    mkdirSync(logDirectory, { recursive: true });
    for (const [at, { node, process }] of lives.entries())
      writeFileSync(path.join(logDirectory, `${String(at).padStart(2, '0')}-node-${node}.log`), process.log);
    run.say(`the logs of the nodes are in ${logDirectory}`);
  });

  const kill = async (node: number): Promise<void> => {
    const downMs = random.between(1000, run.plan.killEveryMs / 2);
    run.say(`node ${node} is killed, for ${Math.round(downMs / 1000)} s`);
    await cluster.node(node).process.kill();
    await run.pause(downMs);
    cluster.node(node).spawn();
    watch(node);
    await cluster.ready();
    run.count('kills');
  };
  const replace = async (node: number): Promise<void> => {
    run.say(`node ${node} is killed, and replaced by an empty one`);
    await run.persist('replacements', () => cluster.beginAnew(node, owner));
    watch(node);
    await cluster.ready();
    await settled(owner, (onNode) => onNode.get(node) === partitions);
    run.say(`node ${node} has all its replicas again`);
    run.count('replacements');
  };

  return {
    name: 'faults',
    async work() {
      const { killEveryMs, replaceAtMs } = run.plan;
      for (let round = 0, nextMs = killEveryMs; await run.pause(nextMs - run.elapsedMs); round++) {
        nextMs = run.elapsedMs + killEveryMs;
        noteErrors(cluster.node(survivor).process);
        const node = random.pick(nodeIds.filter((id) => id !== survivor));
        // Otherwise the survivor might keep the coordinator of the groups, or the rules, for the whole run.
        await owner.cluster.transferLeadership(round % (partitions + 1), { node }).then(
          () => run.count('leaders moved to the victim'),
          (error: unknown) => run.say(`no leader moves to node ${node}: ${String(error)}`),
        );
        doomed.add(cluster.node(node).process);
        const interruptsErasure = run.isErasing;
        await (run.elapsedMs >= replaceAtMs && !run.done.has('replacements') ? replace(node) : kill(node));
        // An erasure needs every node, and waits a minute after a leader's restart, so a kill every minute could hold it for ever.
        while (interruptsErasure && run.isErasing && !run.isOver) await run.pause(1000);
        nextMs = Math.max(nextMs, run.elapsedMs + killEveryMs / 4);
      }
    },
    async check() {
      run.requireLately('kills');
      if (!run.done.has('replacements')) run.found('not exercised', 'replacements');
      for (const { process } of lives) noteErrors(process);
      // A write that takes half a second is the machine's fault.
      const others = [...errors].filter(([, message]) => !message.startsWith('the disk hangs'));
      for (const [line] of others) run.found('a node has logged an error', line);
      return `${run.done.get('kills') ?? 0} kills, ${run.done.get('replacements') ?? 0} replaced, ${errors.size - others.length} slow writes`;
    },
  };
}
