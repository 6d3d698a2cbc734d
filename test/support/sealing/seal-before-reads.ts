/** Setup of the project `sealed`: a read waits until the records of its partition are in segment files, and nowhere else. These are merged meanwhile. */
import { afterAll, expect } from 'vitest';
import type { StreamsResult } from '../../../src/core/streams/index.js';
import { orAborted } from '../../../src/lib/async/abort.js';
import type { OwnStreamsReplica } from '../../../src/server/cluster/common/replicas.js';
import { isTieredRun } from './sealed-run.js';
import { SealingControl } from './sealing-control.js';

const control = new SealingControl((replica) => {
  const awaitLinearizable = replica.awaitLinearizable.bind(replica);
  // The method is looked up at each call, because a test may spy on it later.
  const propose: OwnStreamsReplica['propose'] = (command) =>
    (Object.getPrototypeOf(replica) as OwnStreamsReplica).propose.call(replica, command);
  replica.awaitLinearizable = async (signal) => {
    await awaitLinearizable(signal);
    await orAborted(seal(replica), signal);
  };
  // Such an append has stored nothing, so it can be judged again, by the sealed batch.
  replica.propose = (command) =>
    propose(command).then(async (applied) => {
      if (!dependsOnStoredBatch(applied.result)) return applied;
      await seal(replica);
      return propose(command);
    });
});
control.mergeEagerly();

async function seal(replica: OwnStreamsReplica): Promise<void> {
  await control.seal(replica);
  if (isTieredRun) await control.evict(replica);
}

function dependsOnStoredBatch(result: StreamsResult): boolean {
  if (result.type === 'refused') return ['PRODUCER_CONFLICT', 'PRODUCER_OVERLAP'].includes(result.reason);
  return result.type === 'appended' && result.repeated;
}

afterAll(() => {
  control.restore();
  const reads = isTieredRun ? control.remoteReads : control.fileReads;
  expect(reads, 'reads of segments: without any, this run has shown nothing').toBeGreaterThan(0);
});
