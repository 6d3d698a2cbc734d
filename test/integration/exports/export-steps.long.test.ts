/** Nodes die, or stand still until they are deposed, at every step of writing an exported file. */
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { eventually } from '../../support/patience.js';
import { DeadlySteps, halfSent, type DeadlyStep } from '../support/deadly-steps.js';
import type { Edit } from '../support/edited-build.js';
import { s3ServerBinary } from '../support/s3-server.js';
import type { ServerHost } from '../support/server-process.js';
import { directoryPlace, ExportedCluster, s3Place } from './exported-cluster.js';
import { needsLinux } from '../../support/linux.js';

const file = 'services/export/shard/steps.js';
const built = 'the file is built';
const intended = 'the intent is stored';
const indexed = 'the index entry is stored';
const staged = 'the file is written, but has no name';
const stored = 'the file is stored';
const advanced = 'the position has moved';
const resumed = 'a successor has found an intent';
const unanswered = 'the coordinator has stored a step, but not answered';

const beforeStatements: readonly DeadlyStep[] = [
  { name: built, file, before: 'const isStored = await this.#save(' },
  { name: intended, file, before: 'return this.#upload(position, intent, built);' },
  { name: indexed, file, before: 'await store.putIfAbsent(data.name,' },
  { name: stored, file, before: 'this.#parts.onObject(file);' },
  { name: advanced, file, before: 'return isAdvanced;' },
];

const at = (name: string): string => `globalThis.step(${JSON.stringify(name)})`;
const link = 'await this.#disk.link(staging, path);';
const resume = 'async #resume(position, intent) {';
const save = 'return table.change(signal,';

/** Steps that have no statement of their own. */
const edits: readonly Edit[] = [
  { file, from: resume, to: `${resume} ${at(resumed)};` },
  { file: 'core/object-store/file.js', from: link, to: `path.includes('date=') && ${at(staged)}; ${link}` },
  {
    file: 'services/export/exports.js',
    from: save,
    to: `return ((...call) => table.change(...call).then((isStored) => (isStored && ${at(unanswered)}, isStored)))(signal,`,
  },
];

const isStopped = ({ process: { pid } }: ServerHost): boolean =>
  /\) T /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));

/** Starts the node again that has died, after a look at what it has left. */
async function death(running: ExportedCluster, name: string, beforeStart = (): void => {}): Promise<void> {
  const host = await eventually(
    () => running.cluster.hosts.find((each) => !each.isRunning) ?? expect.unreachable(name),
  );
  beforeStart();
  expect(await host.process.exited, host.process.log).toEqual({ code: null, signal: 'SIGKILL' });
  await running.checkFiles();
  host.spawn();
}

const timeout = 1_800_000;

describe.each(['a directory', 'an S3 store'])('with %s, every record is in exactly one file', (store) => {
  const isS3 = store === 'an S3 store';
  const start = async (): Promise<{ steps: DeadlySteps; running: ExportedCluster }> => {
    const steps = new DeadlySteps(beforeStatements, edits);
    const place = isS3 ? await s3Place() : directoryPlace();
    return { steps, running: await ExportedCluster.start(place, { program: steps.program }) };
  };
  const lacksServer = isS3 && s3ServerBinary === undefined;

  test.skipIf(lacksServer)('although nodes die at every step', { timeout }, async () => {
    const { steps, running } = await start();
    for (const name of [built, intended, indexed, isS3 ? `${halfSent}date` : staged, stored, advanced, unanswered]) {
      steps.arm(name);
      await death(running, name);
      await running.catchesUp();
      await running.cluster.ready();
    }
    // An election takes longer than it takes to arm the next step.
    steps.arm(indexed);
    await death(running, indexed, () => steps.arm(resumed));
    await death(running, resumed);
    await running.cluster.ready();
    await running.cluster.killAll();
    await running.checkFiles();
    await running.cluster.start();
    await running.check();
  });

  test.skipIf(lacksServer)(
    'although a deposed leader wakes up, and goes on with its file',
    { timeout },
    async (context) => {
      needsLinux(context, 'the state of a process in /proc');
      const { steps, running } = await start();
      for (const name of [built, intended, indexed, stored]) {
        steps.arm(name, 'SIGSTOP');
        const host = await eventually(() => running.cluster.hosts.find(isStopped) ?? expect.unreachable(name));
        await running.catchesUp();
        await running.checkFiles();
        host.process.signal('SIGCONT');
        await running.cluster.ready();
        await running.catchesUp();
      }
      await running.check();
    },
  );
});
