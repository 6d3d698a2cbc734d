/** The chart's resource definition, roles, arguments and tokens, with a real API server, node and agent. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../../src/client/index.js';
import type { Resource, Status } from '../../../src/collect/operator/resources.js';
import { startControlPlane } from '../../kubernetes/support/control-plane.js';
import { chartDirectory, shouldRunWith } from '../../kubernetes/support/programs.js';
import { objectOf, renderChart } from '../../kubernetes/support/rendered-chart.js';
import { startOperator, startPodNode } from '../../collect/operator/support.js';
import { isSoak } from '../../support/rounds.js';
import { startTestNode } from '../../support/test-node.js';
import { recordsOf } from '../agent/agent-process.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

interface Deployment {
  readonly spec: { template: { spec: { serviceAccountName: string; containers: { args: string[] }[] } } };
}

const canRun = isSoak && shouldRunWith('helm') && shouldRunWith('apiserver');

test.runIf(canRun)('LogPipelines work with the rights that the chart gives, and no more', async () => {
  const directory = temporaryDirectory();
  const write = (name: string, content: string): string => {
    writeFileSync(path.join(directory, name), content);
    return path.join(directory, name);
  };
  const plane = await startControlPlane(temporaryDirectory());
  onTestFinished(() => plane.stop());
  const kubectl = (line: string, input?: object): Promise<string> =>
    plane.kubectl(line.split(' '), input && JSON.stringify(input));
  const list = (items: readonly object[]): object => ({ apiVersion: 'v1', kind: 'List', items });

  const chart = await renderChart({ operator: { enabled: true } });
  for (const namespace of ['logs', 'shop', 'bank']) await kubectl(`create namespace ${namespace}`);
  await kubectl('label namespace logs pod-security.kubernetes.io/warn=restricted');
  const ofOperator = chart.filter(({ metadata }) => /-(operator|view|edit)$/.test(metadata.name));
  await kubectl('apply --warnings-as-errors -f -', list(ofOperator));
  const secretOf = (name: string, key: string): string => {
    const { data } = objectOf<{ data: Record<string, string> }>(chart, 'Secret', `logboom-${name}`);
    return write(name, Buffer.from(data[key]!, 'base64').toString());
  };
  const { node } = await startTestNode({ flags: [`--security-tokens-file=${secretOf('tokens', 'tokens.yaml')}`] });
  const address = node.addresses.grpc;
  const client = new LogboomClient({ address, tokenFile: secretOf('admin', 'token') });
  onTestFinished(() => client.close());
  const { print } = startPodNode(address, { tokenFile: secretOf('agent', 'token') });
  const pod = objectOf<Deployment>(chart, 'Deployment', 'logboom-operator').spec.template.spec;
  const accountToken = write('account', await kubectl(`create token -n logs ${pod.serviceAccountName}`));
  const flags = [
    ...pod.containers[0]!.args.slice(1).filter((flag) => !flag.startsWith('--metrics')),
    `--api-server=${plane.url}`,
    `--api-ca=${plane.caFile}`,
    `--api-token-file=${accountToken}`,
  ];
  const environment = { LOGBOOM_ADDRESS: address, LOGBOOM_TOKEN_FILE: secretOf('operator', 'token') };
  const operator = await startOperator(flags, environment);
  await expect.poll(operator.log).toContain('install the custom resource definition');
  await plane.kubectl(['apply', '--warnings-as-errors', '-f', path.join(chartDirectory, 'crds')]);
  await kubectl('wait --for=condition=Established crd/logpipelines.logboom.io');

  // Without controllers nothing aggregates roles, so the chart's are bound directly.
  for (const role of ['view', 'edit'])
    await kubectl(`create rolebinding ${role} -n shop --user=developer --clusterrole=logs:logboom-${role}`);
  const resource = (namespace: string, name: string, spec?: object): object => ({
    apiVersion: 'logboom.io/v1alpha1',
    kind: 'LogPipeline',
    metadata: { namespace, name },
    spec,
  });
  const applyWeb = (spec: object): Promise<string> =>
    kubectl('apply --as=developer -f -', resource('shop', 'web', spec));
  const web = async (): Promise<Resource> =>
    JSON.parse(await kubectl('get logpipeline web -n shop -o json')) as Resource;
  const status = async (): Promise<Status | undefined> => (await web()).status;
  const spec = {
    shards: 1,
    retention: { age: '14d', bytes: 0 },
    consumerGroup: 'billing',
    containers: { include: { names: ['a*'] }, exclude: { names: ['audit'] } },
    labels: { team: 'a' },
    multiline: 'java',
    parser: { regex: '(?<at>\\d*).*' },
  };
  await applyWeb(spec);
  // More than a page of the list, and none with a spec.
  await kubectl('apply -f -', list(Array.from({ length: 20 }, (_, index) => resource('bank', `p${index + 10}`))));
  await kubectl('wait --for=condition=Ready logpipelines --all --all-namespaces --timeout=120s');
  expect(await kubectl('get logpipelines -n shop')).toMatch(/^web +k8s\.shop\.web +True +Collecting +1 +1 /m);
  for (const container of ['shop/app', 'shop/audit', 'bank/app']) print(container, container);
  const linesOf = (topic: string) => async () => (await recordsOf(client, topic)).map(({ text }) => text);
  await expect.poll(linesOf('pods')).toEqual(['shop/audit']);
  await expect.poll(linesOf('k8s.bank.p10')).toEqual(['bank/app']);
  await expect.poll(linesOf('k8s.shop.web')).toEqual(['shop/app']);
  expect(await client.groups.checkpoints('k8s.shop.billing')).toHaveLength(1);

  await expect(applyWeb({ files: '/etc/*' })).rejects.toThrow(/unknown field "spec.files"/);
  await expect(applyWeb({ containers: { include: { namespaces: ['bank'] } } })).rejects.toThrow(/unknown field/);
  await expect(applyWeb({ topic: '../bank' })).rejects.toThrow(/spec.topic/);
  await applyWeb({ ...spec, containers: { paths: ['/app/*.log'] } });
  await expect.poll(status).toMatchObject({ version: 2, agents: { failed: 1 }, errors: [{ host: 'web-1' }] });
  await applyWeb(spec);
  await expect.poll(status).toMatchObject({ version: 3, observedGeneration: 3, conditions: [{ status: 'True' }] });
  expect(await status()).not.toHaveProperty('errors');

  const account = `system:serviceaccount:logs:${pod.serviceAccountName}`;
  const forbidden = [
    `get secrets -n logs --as=${account}`,
    `delete logpipeline web -n shop --as=${account}`,
    `patch logpipeline web -n shop --type=merge -p {"spec":{"shards":2}} --as=${account}`,
    'patch logpipeline web -n shop --subresource=status --type=merge -p {"status":{"version":9}} --as=developer',
    'get logpipelines -n bank --as=developer',
  ];
  for (const line of forbidden) await expect(kubectl(line), line).rejects.toThrow(/Forbidden/);

  // A new operator lists all pages, and finds nothing to change: the API server stores a status as it was written.
  await operator.stop();
  await kubectl('delete logpipeline p29 -n bank');
  const patches = async (): Promise<unknown> =>
    (await kubectl('get --raw /metrics')).match(/^apiserver_request_total.*"logpipelines".*"status".*"PATCH".*/gm);
  const before = await patches();
  expect(before).not.toBeNull();
  const next = await startOperator(flags, environment);
  await expect.poll(async () => (await next.get('/readyz')).status).toBe(200);
  expect(await client.pipelines.list()).toHaveLength(21);
  expect(await patches()).toEqual(before);

  await kubectl('delete logpipeline web -n shop --as=developer');
  await expect.poll(async () => (await client.pipelines.history('kubernetes.shop_web'))[0]?.deleted).toBe(true);
  expect(await linesOf('k8s.shop.web')()).toEqual(['shop/app']);
});
