/** Setup of the project `sealed`: a read waits until the records of its partition are in segment files, and nowhere else. */
import { afterAll, expect } from 'vitest';
import type { StreamsResult } from '../../../src/core/streams/index.js';
import { orAborted } from '../../../src/lib/async/abort.js';
import { SealingControl } from './sealing-control.js';

const control = new SealingControl((replica) => {
  const [awaitLinearizable, propose] = [replica.awaitLinearizable.bind(replica), replica.propose.bind(replica)];
  replica.awaitLinearizable = async (signal) => {
    await awaitLinearizable(signal);
    await orAborted(control.seal(replica), signal);
  };
  // Such an append has stored nothing, so it can be judged again, by the sealed batch.
  replica.propose = (command) =>
    propose(command).then(async (applied) => {
      if (!dependsOnStoredBatch(applied.result)) return applied;
      await control.seal(replica);
      return propose(command);
    });
});

function dependsOnStoredBatch(result: StreamsResult): boolean {
  if (result.type === 'refused') return ['PRODUCER_CONFLICT', 'PRODUCER_OVERLAP'].includes(result.reason);
  return result.type === 'appended' && result.repeated;
}

afterAll(() => {
  control.restore();
  expect(control.fileReads, 'reads of segment files: without any, this run has shown nothing').toBeGreaterThan(0);
});
