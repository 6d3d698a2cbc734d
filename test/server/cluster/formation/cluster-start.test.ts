/** The first entry of the metadata: who it waits for, and what is said of those who do not come. */
import { afterEach, expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { initializeMetadata } from '../../../../src/server/cluster/formation/cluster-start.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { stateOf } from '../support/formation.js';
import type { ClusterStartParts } from '../../../../src/server/cluster/formation/cluster-start.js';
import type { FormationRecord } from '../../../../src/server/cluster/common/formation-record.js';
import type { FormationState } from '../../../../src/server/cluster/formation/formation-verdict.js';

const members = [1, 2, 3].map((id) => stateOf(id).self);
const record: FormationRecord = {
  clusterId: '00000000000abc',
  formedUnixMs: 1,
  partitionCount: 4,
  replicationFactor: 3,
  members,
};

let stopping = new AbortController();
afterEach(() => stopping.abort());

/** On node 1, which nobody tells of a table; answers what it warns of within some seconds, and what it proposes. */
async function start(third: FormationState | undefined, isLeader: boolean, isEmpty = isLeader) {
  stopping = new AbortController();
  const clock = new ManualClock();
  const warnings: unknown[] = [];
  let proposals = 0;
  const replica = {
    isLeader,
    propose: () => {
      proposals += 1;
      return Promise.reject(new LogboomError('NOT_LEADER', 'not any more'));
    },
  };
  const started = initializeMetadata({
    environment: {
      clock,
      logger: { ...noLogger, warn: (_message: string, facts?: object) => void warnings.push(facts) },
    },
    record,
    replica: replica as unknown as ClusterStartParts['replica'],
    isKnown: () => false,
    isEmpty: () => isEmpty,
    others: members.slice(1),
    ask: async ({ id }) => {
      if (id === 2) return stateOf(2, { record });
      if (third === undefined) throw new LogboomError('NODE_UNREACHABLE', 'no answer');
      return third;
    },
    signal: stopping.signal,
  });
  for (let elapsedMs = 0; elapsedMs < 6000; elapsedMs += 100) await clock.advance(100);
  stopping.abort();
  await clock.advance(100);
  await started;
  return { warnings, proposals };
}

const because = (text: string): object => ({ because: text });
const never =
  'This cluster never started, and nothing was appended to it: stop all of its nodes, and give them empty data directories. If it was ' +
  'restored from snapshots, run `logboom snapshot restore` again on every node, on the first without --join';

test('a member that does not come is named, by nodes that do not lead too', async () => {
  for (const isLeader of [true, false]) {
    const { warnings, proposals } = await start(undefined, isLeader);
    expect(warnings).toEqual([because('node 3 (n3:7402) does not answer')]);
    expect(proposals).toBe(0);
  }
});

test('a founder that lost its disk before the first entry: the log says that all have to begin anew', async () => {
  const wiped = stateOf(3, {}, 'ffffffffffffff');
  const problem = 'node 3 (n3:7402) has a different data directory than when the cluster was formed';
  expect((await start(wiped, true)).warnings).toEqual([because(`${problem}. ${never}`)]);
  // There may be metadata that this node has not applied yet: nobody is told to throw anything away.
  expect((await start(wiped, true, false)).warnings).toEqual([because(problem)]);
  expect((await start(wiped, false)).warnings).toEqual([because(problem)]);
});

test('when all show the record, the leader writes the first entry and warns of nothing', async () => {
  const { warnings, proposals } = await start(stateOf(3, { record }), true);
  expect(warnings).toEqual([]);
  expect(proposals).toBeGreaterThan(0);
});
