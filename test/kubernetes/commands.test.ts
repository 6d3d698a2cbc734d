/** `logboom kubernetes`. test/integration/cluster/auto-join.test.ts scales real nodes down. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { nextScaleDownStep } from '../../src/cli/commands/kubernetes/scale-down.js';
import type { Membership } from '../../src/client/index.js';
import { runHere } from '../cli/command-runner.js';
import type { CommandResult } from '../cli/command-runner.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { apiServerWith } from './support/mock-api-server.js';

describe('zone', () => {
  async function zoneOf(node: object | number): Promise<CommandResult & { written: unknown }> {
    const directory = await temporaryDirectory();
    const [from, to] = [path.join(directory, 'shared.yaml'), path.join(directory, 'own.yaml')];
    writeFileSync(from, '\ufeffport: 7500\r\n');
    const { url } = await apiServerWith({ '/api/v1/nodes/worker': node });
    const flags = ['--node=worker', `--from=${from}`, `--to=${to}`, `--api-server=${url}`];
    const result = await runHere(['kubernetes', 'zone', ...flags]);
    return { ...result, written: existsSync(to) ? parse(readFileSync(to, 'utf8')) : undefined };
  }

  test.each(['eu-west-1a', '1', 'true'])('the label %s becomes the zone, as text', async (zone) => {
    const result = await zoneOf({ metadata: { labels: { 'topology.kubernetes.io/zone': zone } } });
    expect([result.code, result.written]).toEqual([0, { port: 7500, zone }]);
  });

  test('a node without the label leaves the settings as they are', async () => {
    const result = await zoneOf({ metadata: {} });
    expect([result.code, result.written]).toEqual([0, { port: 7500 }]);
  });

  test.each([
    [403, 'service account'],
    [404, 'has no node worker'],
    [500, 'answered 500'],
  ])('after %d nothing is written, so that no server starts in the wrong zone', async (status, said) => {
    expect(await zoneOf(status)).toMatchObject({
      code: 1,
      errors: expect.stringContaining(said) as string,
      written: undefined,
    });
  });
});

describe('scale-down', () => {
  test.each([
    ['does not exist', 404],
    ['keeps its size', { spec: { replicas: 3 } }],
    ['grows', { spec: { replicas: 1 } }],
  ])('needs neither servers nor secrets when the StatefulSet %s', async (_, set) => {
    const { url, changes } = await apiServerWith({ '/apis/apps/v1/namespaces/logs/statefulsets/logboom': set });
    const flags = ['--namespace=logs', '--stateful-set=logboom', '--replicas=3', `--api-server=${url}`];
    const missing = `--token-file=${path.join(await temporaryDirectory(), 'token')}`;
    const result = await runHere(['kubernetes', 'scale-down', ...flags, `--address=${new URL(url).host}`, missing]);
    expect([result.code, result.text, changes]).toEqual([0, 'no node has to leave\n', []]);
  });

  /** Nodes 1 to 3 are active. Each further one is given as its state and its number of replicas. */
  function membershipWith(others: readonly (readonly [string, number])[], inMetadata: readonly number[]): Membership {
    const all = [['active', 5], ['active', 5], ['active', 5], ...others] as const;
    return {
      members: all.map(([state, replicas], index) => ({ id: index + 1, state, replicas })),
      placements: [{ partition: 0, replicas: inMetadata.map((node) => ({ node })) }],
      settings: [{ name: 'replication-factor', value: '3' }],
    } as Membership;
  }

  // prettier-ignore
  test.each([
    ['all drain before one is waited for', [['draining', 4], ['active', 4]], [4, 5], { type: 'drain', node: 5 }],
    ['none goes before all are empty', [['draining', 0], ['draining', 2]], [4, 5], { type: 'wait' }],
    ['an empty one is removed', [['draining', 0], ['draining', 0]], [4, 5], { type: 'remove', node: 4 }],
    ['one leaves the metadata at a time', [['removed', 0], ['draining', 0]], [4, 5], { type: 'wait' }],
    ['the last one too is waited for', [['removed', 0], ['removed', 0]], [5], { type: 'wait' }],
    ['done', [['removed', 0], ['removed', 0]], [], { type: 'done', removed: [4, 5] }],
    ['a pod that never joined keeps its claim', [], [], { type: 'done', removed: [] }],
  ] as const)('%s', (_, others, inMetadata, step) => {
    expect(nextScaleDownStep(membershipWith(others, inMetadata), 3)).toMatchObject(step);
  });
});
