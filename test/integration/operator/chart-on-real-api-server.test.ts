/** What the chart does by reading the cluster, which `helm template` cannot show. No pod runs, so hooks are left out. */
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
