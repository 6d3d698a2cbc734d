/** What the chart does by reading the cluster, which `helm template` cannot show. No pod runs, so hooks are left out. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { text } from '../../containers/commands.js';
import { startControlPlane } from '../../kubernetes/support/control-plane.js';
import { chartDirectory, programOf, shouldRunWith } from '../../kubernetes/support/programs.js';
import { isSoak } from '../../support/rounds.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const canRun = isSoak && shouldRunWith('helm') && shouldRunWith('apiserver');

test.runIf(canRun)('an upgrade to other claims changes nothing, until the StatefulSet is deleted', async () => {
  const plane = await startControlPlane(temporaryDirectory());
  onTestFinished(() => plane.stop());
  const helm = [programOf('helm', 'helm'), `--kubeconfig=${plane.kubeconfig}`];
  const upgrade = (values: string): Promise<string> =>
    text([...helm, 'upgrade', '--install', '--no-hooks', 'logboom', chartDirectory, `--set=secure=false,${values}`]);
  const settings = (): Promise<string> => plane.kubectl(['get', 'configmap', 'logboom', '-o', 'jsonpath={.data}']);

  await upgrade('server.replicas=3');
  await upgrade('server.replicas=5');
  const before = await settings();
  await expect(upgrade('server.data.size=1Ti')).rejects.toThrow('(data: 50Gi, logs: 2Gi) to (data: 1Ti, logs: 2Gi)');
  await expect(upgrade('server.logs.claim=none')).rejects.toThrow('delete statefulset logboom --cascade=orphan');
  expect(await settings()).toBe(before);

  // Orphaning needs the garbage collector, which does not run here.
  await plane.kubectl(['delete', 'statefulset', 'logboom']);
  await upgrade('server.logs.claim=none');
  expect(await settings()).not.toBe(before);
});

test.runIf(canRun)('only a new cluster gets room to grow, and it keeps its partitions', async () => {
  const plane = await startControlPlane(temporaryDirectory());
  onTestFinished(() => plane.stop());
  const helm = (...args: string[]): Promise<string> =>
    text([programOf('helm', 'helm'), `--kubeconfig=${plane.kubeconfig}`, ...args, '--no-hooks']);
  const upgrade = (name: string, replicas: number): Promise<string> =>
    helm('upgrade', '--install', name, chartDirectory, `--set=secure=false,server.replicas=${replicas}`);
  const settings = (name: string): Promise<string> =>
    plane.kubectl(['get', 'configmap', name, '-o', 'jsonpath={.data}']);
  const claim = (name: string): Promise<string> => {
    const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
    const manifest = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: `data-${name}-1` }, spec };
    const file = path.join(temporaryDirectory(), 'claim.json');
    writeFileSync(file, JSON.stringify(manifest));
    return plane.kubectl(['create', '-f', file]);
  };

  expect(await upgrade('logboom', 3)).toMatch(/has 32 partitions.*at most 32 shards/s);
  await claim('logboom');
  await upgrade('logboom', 5);
  await helm('uninstall', 'logboom');
  await upgrade('logboom', 5);
  expect(await settings('logboom')).toMatch(/maxShards: 32.*partitions: 32/s);

  // These are the volumes of an earlier chart, which made no choice.
  await claim('logboom-old');
  expect(await upgrade('logboom-old', 3)).toContain('has 8 partitions');
  await upgrade('logboom-old', 5);
  expect(await settings('logboom-old')).not.toMatch(/partitions|maxShards/);
});
