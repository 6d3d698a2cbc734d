/** The cluster's tokens on three nodes in this process, over their real listeners and peer connections. */
import { writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { SwitchedLinks } from '../../../src/node/index.js';
import { freePorts } from '../../integration/support/free-ports.js';
import { eventually } from '../../support/patience.js';
import {
  authorizationOf,
  RawClient,
  reasonOfError,
  startSecuredNode,
  type SecuredNode,
} from '../../support/secured-node.js';
import { batchOf } from '../../support/test-node.js';
import { callsOf, type Call } from '../groups/support.js';
import { KafkaClient } from '../protocols/kafka/support/kafka-client.js';
import { logIn } from '../protocols/postgres/support/client.js';
import { statusOfRead } from './sign-in/support.js';

const ops = {
  token: 'ops',
  grants: [{ streams: '*', rights: ['admin', 'append'] }],
  cluster: ['admin', 'access'],
} as const;
const rights = { grants: [{ streams: ['web'], rights: ['read'] }] };

const at = ({ node }: SecuredNode): Call => callsOf(() => node.api, { authorization: 'Bearer ops' });

async function statusOf({ node }: SecuredNode, token: string): Promise<number> {
  const response = await fetch(`${node.addresses.api}/v1/whoami`, { headers: { authorization: `Bearer ${token}` } });
  await response.text();
  return response.status;
}

/** Opens a tail, a Kafka connection and a PostgreSQL session. The result waits for all three to end. */
async function openAll({ node: { addresses } }: SecuredNode, token: string): Promise<() => Promise<string[]>> {
  const tail = new RawClient(addresses.grpc).open('Tail', { stream: 'web', last: 1 }, authorizationOf(token));
  await tail.until(1);
  expect(tail.messages).not.toEqual([]);
  const kafka = await KafkaClient.connect(addresses.kafka, token);
  const postgres = await logIn(addresses.postgres, token);
  return async () => {
    await kafka.closed;
    return [reasonOfError((await tail.ended)!), ...(await postgres.ask())];
  };
}

test('tokens work and end on every node, through a failover, and on a node that is cut off', async () => {
  const first = await freePorts(9);
  const listed = [0, 1, 2].map((index) => `${index + 1}@127.0.0.1:${first + 3 * index + 2}`);
  const listeners = ['api', 'kafka', 'postgres'].flatMap((name) => [`--${name}-enabled`, `--${name}-port=0`]);
  const flags = [`--cluster-nodes=${listed.join(',')}`, '--partitions=1', '--security-cut-off-ms=5s', ...listeners];
  const links: SwitchedLinks[] = [];
  const nodes = await Promise.all(
    [0, 1, 2].map((index) =>
      startSecuredNode({ ops }, [...flags, `--node-id=${index + 1}`, `--port=${first + 3 * index}`], {
        makeLinks: (...parts) => (links[index] = new SwitchedLinks(...parts)),
      }),
    ),
  );
  const statuses = (token: string): Promise<number[]> => Promise.all(nodes.map((node) => statusOf(node, token)));
  const call = at(nodes[0]!);
  await eventually(async () => expect(await statuses('logboom_cluster_unknown')).toEqual([401, 401, 401]));
  await call('CreateTopic', { name: 'web' });
  const append = { stream: 'web', batch: batchOf(['line']) };
  expect(await new RawClient(nodes[0]!.node.addresses.grpc).reasonOf('Append', append, 'ops')).toBe('OK');

  const guest = await call('CreateToken', { name: 'guest', rights });
  expect(await statuses(guest.token)).toEqual([200, 200, 200]);
  const opened = await Promise.all(nodes.map((node) => openAll(node, guest.token)));
  expect(await call('RevokeToken', { name: 'guest' })).toEqual({ change: { unconfirmedNodes: [], untilUnixMs: 0 } });
  expect(await statuses(guest.token)).toEqual([401, 401, 401]);
  for (const ended of opened) expect(await ended()).toEqual(['TOKEN_INVALID', 'FATAL 28P01', 'end']);

  const leaked = await call('CreateToken', { name: 'leaked', rights });
  const leader = (await call('DescribeCluster', {})).leaders.find(({ partition }) => partition === 1)!.node;
  const [cutOff, other] = [nodes[leader - 1]!, nodes[leader % 3]!];
  const ended = await openAll(cutOff, leaked.token);
  await links[leader - 1]!.setCut(true);
  await eventually(() => at(other)('ListTokens', {}));
  const { change } = await at(other)('RevokeToken', { name: 'leaked' });
  expect(change?.unconfirmedNodes).toEqual([leader]);
  expect(change?.untilUnixMs).toBeGreaterThan(0);
  expect(await statusOf(other, leaked.token)).toBe(401);
  // The leadership moves while the leader waits for the node that is cut off, and the secret must still arrive.
  const forwarder = nodes[(leader + 1) % 3]!;
  const handOver = (to: SecuredNode) =>
    eventually(() => at(to)('TransferLeadership', { partition: 1, node: nodes.indexOf(to) + 1 }));
  await handOver(other);
  const [late] = await Promise.all([
    at(forwarder)('CreateToken', { name: 'late', rights }),
    eventually(async () =>
      expect((await at(other)('ListTokens', {})).tokens.map(({ name }) => name)).toContain('late'),
    ).then(() => handOver(forwarder)),
  ]);
  expect([await statusOf(other, late.token), await statusOf(cutOff, late.token)]).toEqual([200, 503]);
  expect(await ended()).toEqual(['ACCESS_UNAVAILABLE', 'FATAL 57P03', 'end']);
  expect(await Promise.all([leaked.token, 'ops', 'mistyped'].map((token) => statusOf(cutOff, token)))).toEqual([
    503, 200, 401,
  ]);
  await expect(KafkaClient.connect(cutOff.node.addresses.kafka, late.token)).rejects.toThrow('closed');

  // These changes take many pages, and compact the stream beyond the position of the node that is cut off.
  const role = (index: number) => ({ name: `role-${index % 30}`, groups: ['g'.repeat(5000)], rights });
  await Promise.all(Array.from({ length: 180 }, (_, index) => at(other)('SetRole', { role: role(index) })));
  await links[leader - 1]!.setCut(false);
  await eventually(async () => expect(await statuses(late.token)).toEqual([200, 200, 200]));
  for (const { node } of nodes) expect(await statusOfRead(node.addresses.api, leaked.token)).toBe(401);

  const codes = async (): Promise<string[]> =>
    (await call('Diagnose', {})).findings.map(({ code }) => code).filter((code) => code.startsWith('TOKEN_'));
  expect(await codes()).toEqual([]);
  for (const { tokensFile } of nodes.slice(0, 2)) await writeFile(tokensFile, 'tokens: [');
  await expect
    .poll(async () => (await call('Diagnose', {})).findings.filter(({ code }) => code.startsWith('TOKEN_')))
    .toMatchObject([{ code: 'TOKEN_FILE_REFUSED', nodes: [1, 2] }]);
  await nodes[1]!.setTokens({ ops });
  await nodes[0]!.setTokens({ ops, late: { token: 'namesake' } });
  await eventually(async () => expect(await codes()).toEqual(['TOKEN_FILES_DIFFER', 'TOKEN_NAME_SHARED']));
}, 120_000);
