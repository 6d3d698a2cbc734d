/** Views on one node: the command, HTTP, the feature level and a restore. */
import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ClusterView } from '../../../src/server/cluster/common/cluster-view.js';
import { runHere } from '../../cli/command-runner.js';
import { eventually } from '../../support/patience.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode, type TestNode } from '../../support/test-node.js';
import { callsOf } from '../groups/support.js';
import { checkedFetch } from '../protocols/http/openapi.js';

const page = readFileSync(new URL('../../../docs/read/dashboards.md', import.meta.url), 'utf8');
const file = /```yaml\n(.*?)```/s.exec(page)![1]!;

const commandOf =
  ({ node }: TestNode) =>
  async (line: string, stdin = ''): Promise<string> => {
    const env = { LOGBOOM_ADDRESS: node.addresses.grpc };
    const { code, text, errors } = await runHere(['dashboard', ...line.split(' ')], { env, stdin });
    if (code !== 0) throw new Error(errors);
    return text;
  };

test("the manual's file is applied and exported, and does not undo a change made over HTTP", async () => {
  const started = await startTestNode({ flags: ['--api-enabled'] });
  const run = commandOf(started);
  const http = async (method: string, path: string, body?: object): Promise<unknown> =>
    (
      await checkedFetch(`${started.node.addresses.api}/v1/${path}`, {
        method,
        ...(body && { body: JSON.stringify(body) }),
      })
    ).body;
  expect(await run('apply - --dry-run', file)).toContain('dashboard "Shop": would be created');
  await expect(run('apply -', file.replace('columns', 'colums'))).rejects.toThrow(/:18: .*did you mean columns/);
  await expect(run('apply -', file.replace('>=500', '>=500 AND (a OR'))).rejects.toThrow(/:17: .*query/);
  await expect(run('apply -', `${file}---\n${file}`)).rejects.toThrow('is already in');
  expect(await run('list')).toBe('');
  expect(await run('apply -', file)).toBe('dashboard "Shop": created\nsearch "Failed requests": created\n');
  expect(await run('apply -', file.replace('6h', '7d'))).toContain('"Shop": updated');

  const editShop = async (description: string): Promise<void> => {
    const { view } = (await http('GET', 'view?kind=dashboard&name=Shop')) as { view: object };
    expect(await http('POST', 'views', { views: [{ ...view, description }] })).toMatchObject({
      changes: [{ change: 'updated' }],
    });
  };
  await editShop('null: "\x1b[31m\x9b" # é\n007');
  await expect(run('apply -', file.replace('500', '400'))).rejects.toThrow(/VIEW_CONFLICT.*--force/s);
  for (const format of ['text', 'json']) {
    const exported = await run(`export -o ${format}`);
    expect(exported).toContain('status>=500');
    expect(exported.replaceAll('\n', '')).not.toMatch(/\p{Cc}/u);
    expect(await run('apply -', exported)).toMatch(/^(.*: unchanged\n){2}$/);
  }
  expect(await run('apply -', (await run('export Shop')).replace('from: 7d', 'from: 5m'))).toContain('updated');
  await editShop('again');
  expect(await run('apply - --force', file)).toContain('"Shop": updated');
  const [, newest, previous] = (await run('history Shop')).split('\n');
  expect(newest).toContain('Errors, Latency');
  await expect(run('rollback Shop 0-0')).rejects.toThrow('has no version "0-0"');
  expect(await run(`rollback Shop ${previous!.split(' ')[0]}`)).toBe('dashboard "Shop": updated\n');
  expect(await http('GET', 'view?kind=dashboard&name=Shop&with_earlier')).toMatchObject({
    view: { description: 'again' },
    earlier: ['6h', '5m', '5m', '7d', '7d', '6h'].map((from) => ({ view: { from } })),
  });

  await run('apply -', (await run('export')).replace('status>=500', 'status>=400'));
  expect(await run('export')).not.toContain('status>=500');
  expect(await run('history -o json')).toContain('status>=500');

  expect(await run('list')).toMatch(/^NAME +KIND .*\nShop +dashboard .*\nFailed requests +search /);
  await expect(run('delete --search Shop')).rejects.toThrow('VIEW_NOT_FOUND');
  expect(await run('delete Shop')).toBe('dashboard "Shop": deleted\n');
  expect(await http('GET', 'views')).toMatchObject({ views: [{ view: { name: 'Failed requests' } }] });
  await http('DELETE', 'view?kind=search&name=Failed+requests');
  expect(await run('list')).toBe('');
});

test('a view of the largest size is edited, and its version kept, when limits.batchBytes is small', async () => {
  const { node } = await startTestNode({ flags: ['--limits-batch-bytes=48KiB', '--limits-record-bytes=32KiB'] });
  const call = callsOf(() => node.api);
  const name = { kind: 'dashboard', name: 'Large' };
  const panels = ['a', 'b', 'c', 'd'].map((title) => ({ title, query: 'x'.repeat(7900) }));
  for (const from of ['1h', '2h', '3h']) await call('ApplyViews', { views: [{ ...name, from, panels }], force: true });
  const { status, earlier } = await call('GetView', { ...name, withEarlier: true });
  expect([status, ...earlier].map((each) => each?.view?.from)).toEqual(['3h', '2h', '1h']);
});

test('nothing is stored below feature level 4', async () => {
  const level = vi.spyOn(ClusterView.prototype, 'featureLevel', 'get').mockReturnValue(3);
  onTestFinished(() => level.mockRestore());
  const run = commandOf(await startTestNode());
  await expect(run('apply -', file)).rejects.toThrow('needs feature level 4');
  expect(await run('list')).toBe('');
});

test('a restore brings the views back, and does not repeat the version of a change that it lost', async () => {
  const root = await temporaryDirectory();
  const flags = [`--snapshots-repository=${root}/snapshots`, '--snapshots-automatic=false'];
  const lost = await startTestNode({ flags });
  const before = commandOf(lost);
  await before('apply -', file);
  const exported = await before('export');
  for (const partition of [1, 2]) await eventually(() => callsOf(() => lost.node.api)('CreateSnapshot', { partition }));
  await before('apply -', file.replace('6h', '7d'));
  const [lostVersion] = /version: .*/.exec(await before('export Shop'))!;
  await lost.stop();

  const directory = `${root}/restored`;
  const restore = [
    'snapshot',
    'restore',
    flags[0]!,
    '--partitions=2',
    '--wal-segment-bytes=32MiB',
    `--data-dir=${directory}`,
  ];
  expect(await runHere(restore)).toMatchObject({ code: 0 });
  const after = commandOf(await startTestNode({ directory, flags }));
  expect(await after('export')).toBe(exported);
  expect(await after('apply -', file.replace('6h', '5m'))).toContain('updated');
  expect(await after('export Shop')).not.toContain(lostVersion);
});
