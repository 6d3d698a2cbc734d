/** Which old addresses node 1 abandons when it starts with another configuration. */
import { rm, writeFile } from 'node:fs/promises';
import { crc32 } from 'node:zlib';
import { beforeEach, expect, test } from 'vitest';
import { asNodeId } from '../../../../src/lib/base/ids.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { nodeDisk } from '../../../../src/lib/platform/node-disk.js';
import { Installation } from '../../../../src/server/cluster/peers/installation.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import type { FormationRecord } from '../../../../src/server/cluster/common/formation-record.js';

const nodesAt = (addresses: string) =>
  addresses.split(' ').map((linkAddress, index) => ({ id: asNodeId(index + 1), linkAddress }));
const formation = { members: nodesAt('a1 a2 a3') } as unknown as FormationRecord;
/** Node 4 has joined later. */
const original = 'a1 a2 a3 a4';
let directory: string;

/** The first address is the node's own. */
async function start(addresses: string, table = original, setting = 'nodes'): Promise<Installation> {
  const nodes = nodesAt(addresses);
  const cluster = setting === 'nodes' ? { nodes, join: [] } : { nodes: [], join: addresses.split(' ').slice(1) };
  const environment = { disk: nodeDisk, crc32, logger: noLogger };
  const installation = new Installation({ environment, directory, self: nodes[0]!, cluster });
  await installation.open(formation);
  installation.follow(nodesAt(table));
  await installation.settled;
  return installation;
}

const leftBy = (installation: Installation): string =>
  original
    .split(' ')
    .filter((address) => installation.isLeftBehind(address))
    .join(' ');

beforeEach(async () => {
  directory = await temporaryDirectory();
  await start('a1 a2 a3');
});

test.each([
  ['a restart', 'a1 a2 a3', 'nodes', ''],
  ['a node that has moved', 'b1 a2 a3', 'nodes', ''],
  ['a node that has moved with another', 'b1 b2 a3', 'nodes', ''],
  ['a node that has moved, and names a later member', 'b1 a4', 'join', ''],
  ['a copy that no longer names anybody', 'b1', 'join', original],
  ['a node that has stayed, with a wrong list', 'a1 b2 b3', 'nodes', ''],
  ['a clone with a list of its own', 'b1 b2 b3', 'nodes', original],
  ['a clone that joins another clone', 'b1 b2', 'join', original],
  ['a clone that lists only itself', 'b1', 'nodes', original],
])('%s', async (_name, addresses, setting, left) => {
  expect(leftBy(await start(addresses, original, setting))).toBe(left);
});

test.each([
  ['has never named a peer', 'a1', 'b1'],
  ['joins through the same name of a service', 'a1 service', 'b1 service'],
])('a clone is recognized although it %s', async (_name, before, after) => {
  await start(before, original, 'join');
  const clone = await start(after, original, 'join');
  expect([leftBy(clone), clone.isLeftBehind('service')]).toEqual([original, false]);
});

test('a clone without an address record stays away from a cluster that has moved since it was formed', async () => {
  await rm(`${directory}/addresses.json`);
  expect((await start('c1 c2 c3', 'b1 b2 b3')).isLeftBehind('b3')).toBe(true);
});

test('the last node to move finds the others, although its whole list is outdated', async () => {
  await start('a1 a2 a3', 'a1 b2 b3 a4');
  const moved = await start('b1 a2 a3', 'a1 b2 b3 a4');
  expect([leftBy(moved), moved.isLeftBehind('b2')]).toEqual(['', false]);
});

test('a clone stays away after it has registered and restarted, until an old address is configured again', async () => {
  await start('b1 b2 b3', 'b1 b2 a3 a4');
  expect(leftBy(await start('b1 b2 b3', 'b1 b2 a3 a4'))).toBe(original);
  expect(leftBy(await start('b1 b2 a3', 'b1 b2 a3 a4'))).toBe('');
});

test.each([
  ['missing', (file: string) => rm(file)],
  ['damaged', (file: string) => writeFile(file, '{')],
])('a clone is recognized if its address record is %s', async (_name, spoil) => {
  await spoil(`${directory}/addresses.json`);
  expect(leftBy(await start('b1 b2 b3'))).toBe(original);
});

test('only a member at an old address proves that there is one installation', async () => {
  const moved = await start('b1 b2 b3');
  expect([moved.met('b2'), leftBy(moved)]).toEqual([false, original]);
  expect([moved.met('a4'), leftBy(moved)]).toEqual([true, '']);
  await moved.settled;
});

test('of two processes that run as one node, only one that is new at its address withdraws, and for good', async () => {
  expect((await start('a1 a2 a3')).foundTwin()).toBe(false);
  const accepted = await start('b1 a2 a3');
  accepted.met('a2');
  expect(accepted.foundTwin()).toBe(false);
  const copy = await start('b1 a2 a3');
  expect(copy.foundTwin()).toBe(true);
  await copy.settled;
  expect(leftBy(await start('b1 a2 a3'))).toBe(original);
});
