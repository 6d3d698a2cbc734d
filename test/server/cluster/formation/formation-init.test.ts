/** A cluster of a majority of a list: who may form it, and that one list never gives two. */
import { describe, expect, test } from 'vitest';
import { asNodeId } from '../../../../src/lib/base/ids.js';
import { hasYielded, judgePromise } from '../../../../src/server/cluster/formation/formation-promise.js';
import { choiceProblem, judgeFormation } from '../../../../src/server/cluster/formation/formation-verdict.js';
import { SeededRandom, testSeed } from '../../../integration/support/random.js';
import { Formation, listOf, stateOf } from '../support/formation.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { rounds } from '../../../support/rounds.js';

const listed = listOf(3);
const node = (id: number): (typeof listed)[number] => listed[id - 1] as (typeof listed)[number];
const there = (id: number): { node: (typeof listed)[number]; state: ReturnType<typeof stateOf> } => ({
  node: node(id),
  state: stateOf(id),
});
const silent = (id: number): { node: (typeof listed)[number]; failure: string } => ({
  node: node(id),
  failure: 'connection refused',
});

describe('the choice of an operator', () => {
  test.each([
    [1, [], /at least 1 of the 1 .* none is available/],
    [2, [1], /at least 2 of the 2 .* got 1/],
    [3, [3], /at least 2 of the 3/],
    [3, [3, 3], /at least 2 of the 3/],
    [3, [2, 3], undefined],
    [4, [1, 2], /at least 3 of the 4/],
    [5, [1, 3, 5], undefined],
    [3, [1, 2, 4], /node 4 is not in cluster.nodes, which has 1, 2, 3/],
  ])('of %i nodes: %j', (count, chosen, problem) => {
    const found = choiceProblem(listOf(count), chosen);
    if (problem === undefined) expect(found).toBeUndefined();
    else expect(found).toMatch(problem);
  });

  test('the lowest of the chosen forms the cluster, without those that are absent', () => {
    const verdict = judgeFormation(stateOf(2), [silent(1), there(3)], [2, 3]);
    expect(verdict).toMatchObject({ type: 'form', members: [{ id: 2 }, { id: 3 }] });
    expect(judgeFormation(stateOf(2), [there(1), there(3)], [1, 2])).toMatchObject({ type: 'wait' });
    expect(judgeFormation(stateOf(1), [silent(2), there(3)], [1, 2])).toMatchObject({
      type: 'wait',
      because: 'node 2 (n2:7402) does not answer: connection refused',
    });
  });

  test('who waits for a node that does not come is told of the command, where enough are there', () => {
    const way = expect.stringContaining('To form the cluster without node 3, run "logboom cluster init"') as string;
    expect(judgeFormation(stateOf(1), [there(2), silent(3)])).toMatchObject({ type: 'wait', because: way });
    expect(judgeFormation(stateOf(2), [there(1), silent(3)])).toMatchObject({ type: 'wait', because: way });
    const alone = judgeFormation(stateOf(1), [silent(2), silent(3)]);
    expect(alone).toMatchObject({ type: 'wait', because: expect.not.stringContaining('cluster init') as string });
  });
});

describe('a promise', () => {
  const [one, two, three] = [1, 2, 3].map(asNodeId) as [never, never, never];
  test.each([
    ['nobody has it', undefined, false, two, 'give'],
    ['the same asks again', two, false, two, 'give'],
    ['a higher one asks', two, false, three, 'refuse'],
    ['a lower one asks, and this node wanted to found', three, false, one, 'give'],
    ['a lower one asks, and this node founds', three, true, one, 'refuse'],
    ['a lower one asks, and another one has it', two, false, one, 'ask'],
  ] as const)('%s', (_name, promisedTo, isFounding, founder, verdict) => {
    expect(judgePromise({ id: three, promisedTo, isFounding }, founder)).toBe(verdict);
  });

  test('only who has promised to a lower one has given way for good', () => {
    expect(hasYielded(stateOf(2, { promisedTo: one }))).toBe(true);
    expect(hasYielded(stateOf(2, { promisedTo: two }))).toBe(false);
    // Its disk was lost: nobody knows what it founded.
    expect(hasYielded(stateOf(2))).toBe(false);
  });
});

test('whatever is cut, killed and asked for, one list gives one cluster, and none is left out', async () => {
  const seed = testSeed();
  const formations = rounds(10, 25);
  const random = new SeededRandom(seed);
  let formedByInit = 0;
  // On a slow disk no init may get anywhere between two steps. Further rounds, each slower, run until one does.
  let round = 0;
  for (; round < formations || formedByInit === 0; round++) {
    const slowness = 1 + Math.max(0, round + 1 - formations);
    const count = 3 + random.below(3);
    const ids = listOf(count).map(({ id }) => id);
    const formation = new Formation(await temporaryDirectory(), count);
    const ends = new Map<number, Promise<unknown>>();
    const start = async (id: number): Promise<void> => {
      // Two processes in one directory are what its lock prevents.
      await ends.get(id);
      ends.set(
        id,
        formation.start(id).catch(() => {}),
      );
    };
    const seen = new Set<string>();
    const look = async (): Promise<void> => {
      for (const id of ids) {
        const record = await formation.recordOf(id);
        if (record !== undefined) seen.add(record.clusterId);
      }
    };
    // One of them never comes before the end, so that only an init can form anything.
    const absent = random.pick(ids);
    const groups = new Map(ids.map((id) => [id, 0]));
    formation.passes = (from, to) => groups.get(from) === groups.get(to);
    formation.onChange = (id) => void (random.below(60) === 0 && formation.kill(id));
    const inits: Promise<unknown>[] = [];
    for (let step = 0; step < 30; step++) {
      const id = random.pick(ids);
      const what = random.below(10);
      if (what < 5 && id !== absent && !formation.isUp(id)) await start(id);
      else if (what === 5 && random.below(2) === 0) formation.kill(id);
      else if (what === 6) groups.set(id, Math.floor(random.below(4) / 3));
      else if (what > 6) {
        const chosen = ids.filter((each) => each !== absent && random.below(6) > 0);
        if (choiceProblem(listOf(count), chosen) === undefined) inits.push(formation.init(chosen));
      }
      await new Promise((resolve) => setTimeout(resolve, slowness * random.below(6)));
    }
    await look();
    formedByInit += seen.size;
    formation.onChange = () => {};
    for (const id of ids) groups.set(id, 0);
    for (const id of ids) if (!formation.isUp(id)) await start(id);
    await Promise.all(ends.values());
    await Promise.all(inits);
    await look();
    expect(seen.size, `clusters of round ${round}, seed ${seed}`).toBe(1);
    formation.killAll();
  }
  expect(formedByInit).toBeGreaterThan(0);
  console.log(`${round} rounds, ${formedByInit} clusters formed without all nodes, seed ${seed}`);
});
