import { expect, test, vi } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { describeConfigs, metadata } from '../../../../src/services/protocols/kafka/cluster/messages.js';
import { findCoordinator, offsetFetch } from '../../../../src/services/protocols/kafka/groups/messages.js';
import { initProducerIdApi } from '../../../../src/services/protocols/kafka/records/messages.js';
import { shareGroupHeartbeat } from '../../../../src/services/protocols/kafka/server/messages.js';
import { ErrorCode } from '../../../../src/services/protocols/kafka/wire/error-codes.js';
import { FaultLog } from '../../../../src/services/protocols/kafka/wire/fault-log.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { startKafkaNode } from './support/kafka-node.js';
import { fetchOne, listOffset, produce, textBatch } from './support/record-calls.js';

test("the node's own faults get codes that clients retry, and reach its log", async ({ onTestFinished }) => {
  const { node, connect } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web' }, {});
  const client = await connect();
  const batch = textBatch(['a'], { producer: { id: 1, epoch: 0, sequence: 0 } });
  const bug = new TypeError('a bug');
  const [calls, noted] = [vi.spyOn(node.api, 'call'), vi.spyOn(FaultLog.prototype, 'note')];
  onTestFinished(() => noted.mockRestore());
  const expectRetry = async (error: Error, answering: () => Promise<unknown>, errorCode: number): Promise<void> => {
    calls.mockRejectedValue(error);
    noted.mockClear();
    expect(await answering()).toMatchObject({ errorCode });
    expect(noted).toHaveBeenCalledWith(error, expect.any(String));
  };

  for (const error of [
    bug,
    new LogboomError('INVALID_ARGUMENT', 'a fraction'),
    new LogboomError('WORKER_FAILED', ''),
  ]) {
    await expectRetry(error, () => produce(client, 'web', batch), ErrorCode.notLeaderOrFollower);
    await expectRetry(error, () => fetchOne(client, 'web', 0), ErrorCode.notLeaderOrFollower);
    await expectRetry(error, () => listOffset(client, 'web', -1), ErrorCode.notLeaderOrFollower);
  }
  const resources = [{ resourceType: 2, resourceName: 'web' }];
  await expectRetry(
    bug,
    async () => (await client.call(describeConfigs, { resources })).results[0],
    ErrorCode.requestTimedOut,
  );
  await expectRetry(
    bug,
    async () => (await client.call(metadata, { topics: [{ name: 'web' }] })).topics[0],
    ErrorCode.leaderNotAvailable,
  );
  await expectRetry(
    bug,
    () => client.call(offsetFetch, { groupId: 'readers', topics: null }, 5),
    ErrorCode.notCoordinator,
  );
  calls.mockRestore();
  expect(await produce(client, 'web', batch)).toMatchObject({ errorCode: 0, baseOffset: 0 });
});

test("the log has internal errors at intervals, and none of the clients' own", async () => {
  const [clock, error] = [new ManualClock(), vi.fn()];
  const faults = new FaultLog({ clock, logger: { ...noLogger, error } });
  const invalid = new LogboomError('INVALID_ARGUMENT', 'a fraction');
  faults.note(new LogboomError('NOT_LEADER', ''), 'partition');
  faults.note(invalid, 'topic');
  for (let count = 0; count < 3; count += 1) faults.note(invalid, 'partition');
  await clock.advance(10_000);
  faults.note(invalid, 'partition');
  expect(error.mock.calls.map(([, fields]) => fields as unknown)).toEqual(
    [0, 2].map((heldBack) => ({ error: invalid, heldBack })),
  );
});

test('a request for transactions or share groups is refused, and logged once for a client', async () => {
  const warn = vi.fn();
  const { connect } = await startKafkaNode([], undefined, {
    logger: {
      ...noLogger,
      warn,
      child() {
        return this;
      },
    },
  });
  for (const client of [await connect(), await connect()]) {
    const answers = [
      await client.call(findCoordinator, { key: 'one', keyType: 1 }, 2),
      await client.call(initProducerIdApi, { transactionalId: 'one' }),
      await client.call(shareGroupHeartbeat, { groupId: 'g' }),
    ];
    const { transactionalIdAuthorizationFailed: noTransactions, unsupportedVersion } = ErrorCode;
    expect(answers.map(({ errorCode }) => errorCode)).toEqual([noTransactions, noTransactions, unsupportedVersion]);
  }
  expect(warn.mock.calls.filter(([text]) => (text as string).includes('docs/send/kafka.md'))).toMatchObject(
    ['no transactions', 'no share groups'].map((cause) => [
      expect.stringContaining(cause) as string,
      { host: '127.0.0.1' },
    ]),
  );
});

test('clients with ever new ids do not flood the log', () => {
  const [clock, warn] = [new ManualClock(), vi.fn()];
  const faults = new FaultLog({ clock, logger: { ...noLogger, warn } });
  for (let id = 0; id < 3000; id++) faults.noteMissing('transactions', { host: 'h', clientId: `${id}`, software: '' });
  expect(warn).toHaveBeenCalledTimes(1001);
});
