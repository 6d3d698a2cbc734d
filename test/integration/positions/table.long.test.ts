/**
 * A position names one record for ever: after each event, each holder of positions goes on with exactly the right records, or stops
 * with an error that names the cause. table.ts says which. One run of an event serves all its holders, each on a topic of its own.
 *
 * The soak tries all cells, and CI a sample that follows LOGBOOM_TEST_SEED. To try chosen ones:
 *
 *     LOGBOOM_TEST_SOAK=1 LOGBOOM_TEST_COLUMNS='group,page token' npx vitest run positions/table -t 'clone'
 */
import { describe, expect, test } from 'vitest';
import { messageOf } from '../../../src/lib/base/errors.js';
import { rounds } from '../../support/rounds.js';
import { SeededRandom, testSeed } from '../support/random.js';
import { events, type Event } from './events.js';
import { holders, type Holder } from './holders.js';
import { Scene, textsOf } from './scene.js';
import { table, type Column } from './table.js';
import { Trial, type Mode, type Outcome } from './trial.js';

const random = new SeededRandom(testSeed());

function sample<Item>(items: readonly Item[], count: number): Item[] {
  const left = [...items];
  while (left.length > count) left.splice(random.below(left.length), 1);
  return left;
}

const rows = sample(Object.keys(events) as (keyof typeof events)[], rounds(1, Infinity));
const named = process.env['LOGBOOM_TEST_COLUMNS']?.split(',') as Column[] | undefined;
const available = (Object.keys(holders) as Column[]).filter((column) => !(holders[column] as Holder).isMissing);

/** It holds no position. Its topic shows that the event has done what the models were told. */
const witness: Holder = {
  owes: ({ fate }) => fate === 'kept',
  open: ({ client, topic }) => ({ start() {}, stop() {}, look: async () => ({ texts: await textsOf(client, topic) }) }),
};

describe(`with the seed ${testSeed()}`, () => {
  for (const row of rows) {
    const columns = named ?? sample(available, rounds(4, Infinity));
    test(`${row}: ${columns.length === available.length ? 'all holders' : columns.join(', ')}`, async (context) => {
      const event: Event = events[row];
      const scene = await Scene.start(event.scene?.(context) ?? {});
      const outcomes = new Map<Trial, Outcome>([[new Trial(scene, 'witness', witness, 'running'), { kind: 'exact' }]]);
      for (const column of columns) {
        for (const [mode, outcome] of Object.entries(table[row][column]))
          outcomes.set(new Trial(scene, column, holders[column], mode as Mode), outcome);
      }
      const trials = [...outcomes.keys()];
      const all = (step: (trial: Trial) => Promise<void>): Promise<unknown> => Promise.all(trials.map(step));
      const { prepare, strike, finish } = event.steps(scene, trials);

      await all((trial) => trial.begin());
      await all((trial) => trial.write('early'));
      await all((trial) => trial.catchUp());
      await prepare?.();
      await all((trial) => trial.write('seen'));
      await all((trial) => trial.catchUp());
      await all((trial) => trial.leave());
      await all((trial) => trial.write('missed'));
      await all((trial) => trial.catchUp());
      await strike();
      await all((trial) => trial.write('new'));
      await finish?.();
      scene.openGates();

      const failures: string[] = [];
      await all((trial) =>
        trial
          .judge(outcomes.get(trial)!)
          .catch((error: unknown) => void failures.push(`${trial.name}: ${messageOf(error)}`)),
      );
      expect(failures.sort().join('\n')).toBe('');
    });
  }
});
