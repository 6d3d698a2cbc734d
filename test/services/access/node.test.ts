/** The commands and routes for tokens, roles and users, on one node. */
import { expect, test } from 'vitest';
import { runHere } from '../../cli/command-runner.js';
import { eventually } from '../../support/patience.js';
import { startSecuredNode } from '../../support/secured-node.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode, type TestNode } from '../../support/test-node.js';

const ops = { token: 'ops', grants: [{ streams: '*', rights: ['read'] }], cluster: ['access'] } as const;

const run = ({ node }: TestNode, line: string, token = 'ops'): ReturnType<typeof runHere> =>
  runHere(line.split(' '), { env: { LOGBOOM_ADDRESS: node.addresses.grpc, LOGBOOM_TOKEN: token } });

test('the commands manage tokens and roles, which are audited and outlast a restart', async () => {
  const first = await startSecuredNode({ ops });
  const made = await run(
    first,
    'token create web --grant append:web-* --cluster access --rate-limit 5MB/s --expires 30d',
  );
  expect(made.text).toMatch(/^logboom_cluster_[\w-]{43}\n$/);
  expect((await run(first, 'role set readers --group cn=a,dc=b --grant read:*')).text).toBe('set role readers\n');
  for (const [line, problem] of [
    ['token create web --cluster read', 'the cluster has a token web already'],
    ['token create ops --cluster read', 'the tokens file has a token ops already'],
    ['token create user=a --cluster read', 'is not a name'],
    ['token create a --grant write:*', '"write"; it must be append or'],
    ['token create a --cluster read --expires 2020-01-01', 'must expire in the future'],
    ['token create a --cluster read --name b', 'give either NAME'],
    ['token revoke ops', 'it is in the tokens file'],
    ['role set a --group a', 'would have no rights'],
    [`role set a --cluster read --group ${'g'.repeat(9000)}`, 'may take 8192'],
    ['user sign-out nobody', 'stores no user nobody'],
  ] as const)
    expect((await run(first, line)).errors).toContain(problem);
  await eventually(async () => expect((await run(first, 'read logboom.audit')).text).toContain('set-role'));
  await first.stop();

  const node = await startTestNode({
    directory: first.directory,
    flags: [`--security-tokens-file=${first.tokensFile}`],
  });
  const token = made.text.trim();
  await eventually(async () =>
    expect((await run(node, 'token list', token)).text).toMatch(
      /ops +file +never.*\nweb +cluster +ops +2.*append on web-\*.*5 ?MB\/s/,
    ),
  );
  expect((await run(node, 'token list -o json')).text).not.toMatch(/[0-9a-f]{64}/);
  expect((await run(node, 'role list')).text).toMatch(/readers +cn=a,dc=b +read on \*/);
  expect((await run(node, 'token revoke web', token)).text).toBe('revoked token web\n');
  expect((await run(node, 'user list', token)).errors).toContain('does not know the token');
  await eventually(async () => {
    const { text } = await run(node, 'read logboom.audit');
    expect(text.match(/(?<="action":")[^"]+/g)).toEqual(['create-token', 'set-role', 'revoke-token']);
    expect(text).not.toMatch(/logboom_cluster_|[0-9a-f]{64}/);
  });
});

test('the HTTP API creates, describes and revokes a token', async () => {
  const { node } = await startSecuredNode({ ops }, ['--api-enabled']);
  const send = async (method: string, path: string, token: string, body?: object): Promise<Record<string, unknown>> => {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    const response = await fetch(`${node.addresses.api}/v1/${path}`, { method, headers, body: JSON.stringify(body) });
    return { ...((await response.json()) as object), status: response.status };
  };
  const wanted = {
    name: 'a/b',
    rights: { agent_groups: ['web'], rate_limit: 1234, concurrent_queries: 2 },
    expires_unix_ms: 4e12,
  };
  const token = String((await send('POST', 'tokens', 'ops', wanted))['token']);
  expect(await send('GET', 'whoami', token)).toMatchObject(wanted);
  expect(await send('DELETE', 'tokens?name=a/b', 'ops')).toMatchObject({ change: { unconfirmed_nodes: [] } });
  expect(await send('GET', 'whoami', token)).toMatchObject({ status: 401 });
});

test('nobody can store a token while tokens are off', async () => {
  expect((await run(await startTestNode(), 'token create a --cluster access')).errors).toContain(
    'set security.tokensFile',
  );
});

test('a restore keeps the tokens and revocations of its snapshot, and warns of later ones', async () => {
  const root = await temporaryDirectory();
  const repository = `--snapshots-repository=${root}/snapshots`;
  const flags = [repository, '--snapshots-automatic=false'];
  const first = await startSecuredNode({ ops: { ...ops, cluster: ['access', 'admin'] } }, flags);
  const create = async (name: string) => (await run(first, `token create ${name} --cluster read`)).text.trim();
  const [kept, revoked] = [await create('kept'), await create('revoked')];
  expect(await run(first, 'token revoke revoked')).toMatchObject({ code: 0 });
  await eventually(async () => expect(await run(first, 'snapshot create --all')).toMatchObject({ code: 0 }));
  await first.stop();

  const directory = `${root}/restored`;
  const restore = ['snapshot', 'restore', repository, '--partitions=2', '--wal-segment-bytes=32MiB'];
  const { code, text, errors } = await runHere([...restore, `--data-dir=${directory}`]);
  expect(code).toBe(0);
  expect(text + errors).toContain('a token that was revoked later is valid again');
  const node = await startTestNode({ directory, flags: [...flags, `--security-tokens-file=${first.tokensFile}`] });
  await eventually(async () => expect((await run(node, 'whoami', kept)).text).toContain('kept'));
  expect((await run(node, 'whoami', revoked)).errors).toContain('does not know the token');
});
