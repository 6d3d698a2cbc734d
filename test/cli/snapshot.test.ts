/** `snapshot` and `trim` against a server whose answers a test writes; commands-and-processes.test.ts runs them against a real one. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { FakeServer, Refusal } from '../client/fake-server.js';
import { runHere } from './command-runner.js';
import type { CommandOptions, CommandResult } from './command-runner.js';

let server: FakeServer;
beforeEach(async () => {
  server = await new FakeServer().start();
  server.cluster = () => ({ nodes: [{ id: 1, name: 'n1', state: 'ok' }] });
  server.partitions = [{ id: 1 }, { id: 2 }];
});
afterEach(() => server.stop());

const run = (args: string[], options: CommandOptions = {}): Promise<CommandResult> =>
  runHere(args, { ...options, env: { LOGBOOM_ADDRESS: server.address } });
const jsonLines = (text: string): unknown[] =>
  text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as unknown);
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

describe('snapshot create', () => {
  test('shows on a terminal how far it is, and takes the line away', async () => {
    const replica = (bytesDone: number): object => ({
      replicaId: 1,
      role: 'leader',
      snapshot: { lsn: 40, bytesDone, bytesTotal: 4 << 20 },
    });
    server.onSnapshots = async () => {
      server.partitions = [{ id: 1, replicas: [replica(1 << 20)] }];
      await pause(700);
      server.partitions = [{ id: 1, replicas: [replica(3 << 20)] }];
      await pause(700);
      return { archivedLsn: 40, manifest: 'm.json' };
    };
    const { code, text, errors } = await run(['snapshot', 'create', '1'], { errorTerminal: true });
    expect(code).toBe(0);
    expect(text).toMatch(/^partition 1: ok, archived up to LSN 40 in \d.*, m\.json\n$/);
    expect(errors).toMatch(/\[#{6}-{18}\] {2}25 % {2}1\.0 MiB {2}0 B\/s/);
    expect(errors).toMatch(/\[#{18}-{6}\] {2}75 % {2}3\.0 MiB {2}\d.* left/);
    expect(errors.endsWith('\r\u001b[K')).toBe(true);
    expect(errors).not.toContain('records');
  });

  test('asks for no progress when nobody looks at it', async () => {
    server.onSnapshots = () => pause(50).then(() => ({ archivedLsn: 40, manifest: 'm.json' }));
    expect(await run(['snapshot', 'create', '1'])).toMatchObject({ code: 0, errors: '' });
    expect(server.count('ListPartitions')).toBe(0);
  });

  test('--all takes the others also when one fails, and ends with 1', async () => {
    server.cluster = () => ({ nodes: [{ id: 1 }, { id: 2 }, { id: 3 }] });
    server.onSnapshots = (_method, { partition }: { partition: number }) => {
      if (partition === 1) throw new Refusal('REPOSITORY_REFUSED');
      return { archivedLsn: 10 + partition, manifest: `m${partition}` };
    };
    const result = await run(['snapshot', 'create', '--all', '--output', 'json']);
    expect(result.code).toBe(1);
    // The metadata of a cluster is a partition that no list shows.
    expect(jsonLines(result.text)).toMatchObject([
      { partition: 0, archived_lsn: 10, manifest: 'm0' },
      { partition: 2, archived_lsn: 12, manifest: 'm2' },
    ]);
    expect(jsonLines(result.errors)).toMatchObject([
      { error: { reason: 'REPOSITORY_REFUSED' } },
      { error: { reason: 'REPOSITORY_REFUSED', message: 'no snapshot of 1 partition: 1' } },
    ]);
    const text = await run(['snapshot', 'create', '--all']);
    expect(text.errors).toMatch(
      /^partition 1: refused: .* \(REPOSITORY_REFUSED\)\nerror: no snapshot of 1 partition: 1/,
    );
  });

  test('--all goes on when the node that leads a partition of a cluster has no repository', async () => {
    server.cluster = () => ({ nodes: [{ id: 1 }, { id: 2 }] });
    server.onSnapshots = (_method, { partition }: { partition: number }) => {
      if (partition === 0) throw new Refusal('REPOSITORY_NOT_CONFIGURED');
      return { archivedLsn: 10 + partition, manifest: `m${partition}` };
    };
    const { code, text, errors } = await run(['snapshot', 'create', '--all']);
    expect(code).toBe(1);
    expect(text).toMatch(/^partition 1: ok.*\npartition 2: ok/);
    expect(errors).toMatch(/^partition 0: .*\(REPOSITORY_NOT_CONFIGURED\)\nerror: no snapshot of 1 partition: 0/);
  });

  test('--all ends at once with what all partitions would meet', async () => {
    server.cluster = () => ({ nodes: [{ id: 1 }, { id: 2 }] });
    server.onSnapshots = () => {
      throw new Refusal('PERMISSION_DENIED');
    };
    expect(await run(['snapshot', 'create', '--all'])).toMatchObject({ code: 1 });
    expect(server.count('CreateSnapshot')).toBe(1);
  });

  test('--all ends at once on a node alone that has no repository', async () => {
    const { code, errors } = await run(['snapshot', 'create', '--all']);
    expect(code).toBe(1);
    expect(errors).toMatch(/\(REPOSITORY_NOT_CONFIGURED\)\nSet snapshots\.repository on every node/);
    expect(server.count('CreateSnapshot')).toBe(1);
  });

  test('neither a partition nor --all, or both, is wrong usage', async () => {
    for (const args of [[], ['1', '--all'], ['one']]) {
      expect((await run(['snapshot', 'create', ...args])).code).toBe(2);
    }
  });
});

test('snapshot list: text and JSON, and which partitions have none', async () => {
  server.onSnapshots = (_method, { partition }: { partition: number }) => ({
    repositoryId: 'abc',
    snapshots:
      partition === 2
        ? []
        : [
            { manifest: 'newer.json', lsn: 50, term: 3 },
            { manifest: 'older.json', lsn: 40, term: 3, archived: true, createdUnixMs: 86_400_000 },
          ],
  });
  expect((await run(['snapshot', 'list'])).text).toBe(
    [
      'repository abc',
      'PARTITION  LSN  TERM  ARCHIVED  MANIFEST    TAKEN',
      '        1   50     3  -         newer.json  -',
      '        1   40     3  yes       older.json  1970-01-02T00:00:00.000Z',
      'no snapshot of partition 2: see `logboom snapshot create`',
      '',
    ].join('\n'),
  );
  expect(jsonLines((await run(['snapshot', 'list', '1', '--output', 'json'])).text)).toEqual([
    {
      partition: 1,
      lsn: 50,
      term: 3,
      archived: false,
      manifest: 'newer.json',
      repository_id: 'abc',
      created_unix_ms: 0,
    },
    {
      partition: 1,
      lsn: 40,
      term: 3,
      archived: true,
      manifest: 'older.json',
      repository_id: 'abc',
      created_unix_ms: 86_400_000,
    },
  ]);
  expect((await run(['snapshot', 'list', '1', '--all'])).code).toBe(2);
});

describe('trim', () => {
  test('says where the log begins, and what holds the rest and what to do', async () => {
    const requests: unknown[] = [];
    server.onSnapshots = (_method, request: object) => {
      requests.push(request);
      const heldBecause = 'replica 3 is fetching a snapshot';
      return {
        trimPoint: 1200,
        archivedLsn: 1500,
        mode: 'archived',
        heldBecause,
        holds: [{ code: 'BOOTSTRAP', message: heldBecause }],
      };
    };
    const replica = { role: 'follower', trimPoint: 900, persistedLsn: 1500 };
    const slow = { ...replica, nodeId: 3, persistedLsn: 1100 };
    server.partitions = [{ id: 2, replicas: [{ ...replica, nodeId: 1 }, { ...replica, nodeId: 2 }, slow] }];
    const dry = await run(['trim', '2', '--dry-run']);
    expect([dry.code, dry.text]).toEqual([
      0,
      'partition 2: the Raft log could drop its entries up to 1,200; this deletes no records\n' +
        '  snapshots cover entries up to 1,500 (trim.mode archived)\n' +
        '  held: replica 3 is fetching a snapshot\n' +
        '    Wait: the replica needs the entries that follow its snapshot. Trimming resumes after trim.bootstrapHoldMs at the latest. ' +
        'That limit doubles each time the replica needs another snapshot because the log was trimmed meanwhile.\n' +
        "  the log on node 3 still begins at LSN 901: it trims by itself after its store's next flush; the last one reached LSN 1100\n",
    ]);
    expect(jsonLines((await run(['trim', '2', '--output', 'json'])).text)).toMatchObject([
      { partition: 2, dry_run: false, trim_point: 1200, archived_lsn: 1500, held: [{ kind: 'BOOTSTRAP' }] },
    ]);
    expect(requests).toMatchObject([
      { partition: 2, dryRun: true },
      { partition: 2, dryRun: false },
    ]);
    for (const args of [[], ['first'], ['1', '2']]) expect((await run(['trim', ...args])).code).toBe(2);
  });

  test('explain tells it of every partition, from what the replicas say', async () => {
    const leader = { replicaId: 1, nodeId: 1, role: 'leader', term: 1, commitLsn: 90, trimMode: 'archived' };
    const held = 'no snapshot repository is configured: set snapshots.repository on every node';
    server.partitions = [
      {
        id: 1,
        replicas: [{ ...leader, trimHeldBecause: held, trimHolds: [{ code: 'NO_REPOSITORY', message: held }] }],
      },
      {
        id: 2,
        replicas: [
          { ...leader, trimPoint: 80, groupTrimPoint: 80, archivedLsn: 80 },
          { ...leader, replicaId: 2, nodeId: 2, role: 'follower', trimPoint: 10, groupTrimPoint: 80, persistedLsn: 20 },
        ],
      },
    ];
    const { code, text } = await run(['trim', 'explain']);
    expect(code).toBe(0);
    const lines = text.split('\n');
    expect(lines[0]).toBe('partition 1: held; the log has LSN 1 to 90; mode archived');
    expect(lines[1]).toBe(`  held: ${held}`);
    expect(lines[2]).toMatch(/^ {4}Set snapshots\.repository on every node to one location/);
    expect(lines[3]).toBe('partition 2: not held; the log has LSN 81 to 90, archived to 80; mode archived');
    expect(lines[4]).toMatch(/^ {2}the log on node 2 still begins at LSN 11: it trims by itself .* reached LSN 20/);
    expect(jsonLines((await run(['trim', 'explain', '1', '--output', 'json'])).text)).toMatchObject([
      { partition: 1, leader_node: 1, commit_lsn: 90, held: [{ kind: 'NO_REPOSITORY' }], behind: [] },
    ]);
    server.partitions = [{ id: 3, replicas: [leader, { replicaId: 2, nodeId: 2, role: 'unreachable' }] }];
    expect((await run(['trim', 'explain'])).text).toContain('the log on node 2 is not known: it does not answer');
    server.partitions = [{ id: 3, replicas: [{ ...leader, trimPoint: 90, groupTrimPoint: 90, archivedLsn: 90 }] }];
    expect((await run(['trim', 'explain', '3'])).text).toBe(
      'partition 3: not held; the log is empty, archived to 90; mode archived\n',
    );
    expect(await run(['trim', 'explain', '9'])).toMatchObject({
      code: 1,
      errors: expect.stringMatching(/NOT_FOUND/) as string,
    });
  });
});
