/** The audit's queue and the topics that only nodes write, on a partition whose answers get lost. */
import { expect, onTestFinished, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../../../src/lib/base/ports/metrics.js';
import { auditTopic } from '../../../../src/lib/base/shards.js';
import { nodeEnvironmentParts } from '../../../../src/lib/platform/node-environment.js';
import { AuditQueue } from '../../../../src/server/api/topics/audit-queue.js';
import { OwnTopics } from '../../../../src/server/api/topics/own-topics.js';
import { TestPartition } from '../../../core/streams/support/partition.js';
import { ManualClock } from '../../../support/manual-clock.js';

/** The answers to the appends with these numbers are lost. */
function world(level: number, lost: readonly number[]) {
  const partition = new TestPartition();
  const clock = new ManualClock();
  const environment = { ...nodeEnvironmentParts, clock, logger: noLogger, metrics: noMetrics };
  let appends = 0;
  const propose = async (entry: Uint8Array) => {
    const [result] = partition.applyEntries([entry]);
    if (result?.type === 'appended' && lost.includes(++appends))
      throw new LogboomError('LEADERSHIP_LOST', 'it is lost');
    return { result };
  };
  const ownTopics = new OwnTopics({
    environment,
    router: { partitionOf: () => 1, replica: () => ({ machine: partition.machine, propose }) },
    leaders: {
      routeOf: () => ({ type: 'local' }),
      run: (_id: number, _call: object, { local }: { local: () => unknown }) => local(),
    },
    peers: { handle: () => {} },
    limits: partition.limits,
    featureLevel: () => level,
  } as never);
  const queue = new AuditQueue(auditTopic, { environment, ownTopics });
  onTestFinished(() => queue.stop());
  const add = (number: number): void => queue.add({ action: `<${number}>`, token: 'x'.repeat(12_000) }, 0);
  const stored = (): number[] =>
    [...partition.store.records.values()].flatMap((bytes) =>
      [
        ...Buffer.from(bytes)
          .toString()
          .matchAll(/"<(\d+)>"/g),
      ].map(([, number]) => Number(number)),
    );
  return { clock, add, stored };
}

// Two events fill a batch. The first attempt has one event, and the second gets as far as its third batch.
test.each([
  [6, [0, 1, 2, 3, 4, 5, 6]],
  [5, [0, 0, 1, 2, 3, 4, 5, 0, 1, 2, 3, 4, 5, 6]],
])('at feature level %i, events that are tried again with later ones are stored as %j', async (level, expected) => {
  const { clock, add, stored } = world(level, [1, 4]);
  for (let number = 0; number < 7; number += 1) add(number);
  await expect.poll(() => clock.advance(1000).then(stored)).toEqual(expected);
});
