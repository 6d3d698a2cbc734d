/** The formation of a cluster: what is decided, and every step at which a node can be killed. */
import { mkdir } from 'node:fs/promises';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import { asReplicaId } from '../../../../src/lib/base/ids.js';
import { nodeEnvironmentParts } from '../../../../src/lib/platform/node-environment.js';
import { decodeFormationState } from '../../../../src/server/cluster/formation/formation-call.js';
import { readFormationRecord, writeFormationRecord } from '../../../../src/server/cluster/common/formation-record.js';
import { judgeFormation } from '../../../../src/server/cluster/formation/formation-verdict.js';
import type { FormationRecord } from '../../../../src/server/cluster/common/formation-record.js';
import type { FormationState } from '../../../../src/server/cluster/formation/formation-verdict.js';
import { Formation, listOf, stateOf } from '../support/formation.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';

const listed = listOf(3);

const record: FormationRecord = {
  clusterId: '00000000000abc',
  formedUnixMs: 1,
  partitionCount: 4,
  replicationFactor: 3,
  members: [1, 2, 3].map((id) => stateOf(id).self),
};

const answer = (state: FormationState): { node: (typeof listed)[number]; state: FormationState } => ({
  node: listed[state.self.id - 1] as (typeof listed)[number],
  state,
});
const silent = (id: number): { node: (typeof listed)[number]; failure: string } => ({
  node: listed[id - 1] as (typeof listed)[number],
  failure: 'connection refused',
});

describe('the verdict of a node without a cluster', () => {
  test('the founder forms when all are there and empty', () => {
    const verdict = judgeFormation(stateOf(1), [answer(stateOf(3)), answer(stateOf(2))]);
    expect(verdict).toMatchObject({ type: 'form', members: [{ id: 1 }, { id: 2 }, { id: 3 }] });
  });

  test('others wait for it, whoever answers', () => {
    expect(judgeFormation(stateOf(2), [answer(stateOf(1)), answer(stateOf(3))])).toMatchObject({
      type: 'wait',
      because: expect.stringContaining('waiting for node 1 (n1:7402), which forms the cluster') as string,
    });
  });

  test.each([
    ['a silent one', silent(3), 'node 3 (n3:7402) does not answer: connection refused'],
    [
      'another list',
      answer(stateOf(3, { listed: listed.slice(1) })),
      'a different list of nodes in cluster.nodes: 2@n2:7402, 3@n3:7402',
    ],
    ['other partitions', answer(stateOf(3, { partitionCount: 8 })), 'has partitions set to 8, but this node has 4'],
    [
      'another factor',
      answer(stateOf(3, { replicationFactor: 2 })),
      'has cluster.replicationFactor set to 2, but this node has 3',
    ],
  ])('the founder does not form with %s', (_name, third, because) => {
    expect(judgeFormation(stateOf(1), [answer(stateOf(2)), third])).toMatchObject({
      type: 'wait',
      because: expect.stringContaining(because) as string,
    });
  });

  test('a member adopts the record of any other, the founder after a crash too', () => {
    for (const id of [1, 2, 3]) {
      const other = id === 3 ? 2 : 3;
      const verdict = judgeFormation(stateOf(id), [answer(stateOf(other, { record })), silent(id === 1 ? 2 : 1)]);
      expect(verdict).toEqual({ type: 'adopt', record });
    }
  });

  test('a record with a seat in the metadata group is of the node that shows it: another one asks for its own', () => {
    const seated = {
      ...record,
      seat: { replicaId: asReplicaId(5), initialVoters: [], replicas: [], nodes: record.members },
    };
    expect(judgeFormation(stateOf(3), [answer(stateOf(1, { record: seated })), silent(2)])).toEqual({
      type: 'join',
    });
  });

  test('a wiped disk can only take its own place as a new node, also of the founder', () => {
    for (const id of [1, 2]) {
      const wiped = stateOf(id, {}, 'ffffffffffffff');
      const verdict = judgeFormation(wiped, [answer(stateOf(3, { record })), silent(id === 1 ? 2 : 1)]);
      expect(verdict).toEqual({ type: 'join' });
    }
  });

  test('a stranger is refused; who came too late to a cluster of its own list asks to be let in', () => {
    const without = { ...record, members: record.members.slice(1) };
    const stranger = answer(stateOf(2, { record: without, listed: listed.slice(1) }));
    expect(judgeFormation(stateOf(1), [stranger, silent(3)])).toMatchObject({
      type: 'refuse',
      error: { reason: 'CLUSTER_MISMATCH', message: expect.stringContaining('formed without node 1') as string },
    });
    const late = answer(stateOf(2, { record: without }));
    expect(judgeFormation(stateOf(1), [late, silent(3)])).toEqual({ type: 'join' });
  });
});

describe('a node that says that it is another one than on the list: nobody forms, and each is told', () => {
  const at = (id: number, state: FormationState): { node: (typeof listed)[number]; state: FormationState } => ({
    node: listed[id - 1] as (typeof listed)[number],
    state,
  });
  const waits = (because: string): object => ({
    type: 'wait',
    because: `${because}: correct its nodeId (--node-id), and start it again`,
  });
  const second = stateOf(2);
  const twin = stateOf(2, {}, 'ffffffffffffff');

  test('two nodes with id 2 were one member twice', () => {
    const problem = 'node 3 (n3:7402) says that it is node 2';
    expect(judgeFormation(stateOf(1), [at(2, second), at(3, twin)])).toEqual(waits(problem));
    expect(judgeFormation(second, [at(1, stateOf(1)), at(3, twin)])).toEqual(waits(problem));
    // The one that is meant asks at its own address.
    expect(judgeFormation(twin, [at(1, stateOf(1)), at(3, twin)])).toEqual(
      waits('node 3 (n3:7402), which is this node, says that it is node 2'),
    );
  });

  test("two nodes that have each other's id", () => {
    expect(judgeFormation(stateOf(1), [at(2, stateOf(3)), at(3, second)])).toEqual(
      waits('node 2 (n2:7402) says that it is node 3; node 3 (n3:7402) says that it is node 2'),
    );
  });

  test('also when an operator has left it out, and when the founder is meant', () => {
    const problem = 'node 3 (n3:7402) says that it is node 2';
    expect(judgeFormation(stateOf(1), [at(2, second), at(3, twin)], [1, 2])).toEqual(waits(problem));
    expect(judgeFormation(stateOf(3), [at(1, twin), at(2, second)])).toEqual(
      waits('node 1 (n1:7402) says that it is node 2'),
    );
  });

  test('a record with two nodes of one id is taken from nobody, and a stored one says what to do', async () => {
    const members = [stateOf(1).self, second.self, twin.self];
    const shown = new TextEncoder().encode(JSON.stringify(stateOf(1, { record: { ...record, members } })));
    expect(() => decodeFormationState(shown)).toThrow("the node's formation state is malformed");
    const directory = await temporaryDirectory();
    await writeFormationRecord(nodeEnvironmentParts, directory, { ...record, members });
    await expect(readFormationRecord(nodeEnvironmentParts, directory)).rejects.toMatchObject({
      reason: 'DATA_CORRUPT',
      message: expect.stringMatching(/members: two nodes have the same id.*give all of its nodes empty/) as string,
    });
  });
});

describe('a node killed at each step of its formation', () => {
  // Of the promise, and of the record.
  const steps = Array.from({ length: 14 }, (_, index) => index + 1);

  test.each([1, 2, 3].flatMap((victim) => steps.map((step) => [victim, step] as const)))(
    'node %i before step %i: the same cluster on all three, or none yet',
    async (victim, step) => {
      for (const isPowerOfAll of [false, true]) {
        const formation = new Formation(await temporaryDirectory());
        let wasKilled = false;
        let operations = 0;
        formation.onChange = (id) => {
          if (id !== victim || wasKilled || ++operations < step) return;
          wasKilled = true;
          formation.kill(victim);
        };
        const first = [1, 2, 3].map((id) => formation.start(id));
        const results = first.map((start) => start.catch((error: unknown) => error));
        const died = await results[victim - 1];
        if (wasKilled) expect(died).toBeInstanceOf(Error);
        const seen = new Set([...formation.shown.values()].map(({ clusterId }) => clusterId));
        expect(seen.size).toBeLessThanOrEqual(1);
        if (isPowerOfAll) {
          formation.killAll();
          // Two processes in one directory are what its lock prevents.
          await Promise.all(results);
          formation.killAll();
        }
        const again = isPowerOfAll ? [1, 2, 3] : wasKilled ? [victim] : [];
        const records = await Promise.all(again.map((id) => formation.start(id)));
        if (!isPowerOfAll) await Promise.all(results);
        for (const { clusterId } of formation.shown.values()) seen.add(clusterId);
        expect(formation.shown.size).toBe(3);
        expect(seen.size).toBe(1);
        for (const id of [1, 2, 3]) {
          const stored = await formation.recordOf(id);
          expect(stored).toEqual(records[0] ?? formation.shown.get(1));
        }
      }
    },
  );

  test('a record that is gone while there is data is damage, not an empty node', async () => {
    const directory = await temporaryDirectory();
    for (const name of ['wal/x', 'partitions']) await mkdir(path.join(directory, name), { recursive: true });
    await expect(readFormationRecord(nodeEnvironmentParts, directory)).rejects.toMatchObject({
      reason: 'DATA_CORRUPT',
    });
  });
});

test('a node alone has the replication factor for those that will join: with one of 1 a cluster that grew kept a single replica', async () => {
  const record = await new Formation(await temporaryDirectory(), 1).start(1);
  expect(record).toMatchObject({ replicationFactor: 3, members: [{ id: 1 }] });
});
