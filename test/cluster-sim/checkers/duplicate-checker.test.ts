import { expect, test } from 'vitest';
import { DuplicateChecker } from '../../../cluster-sim/checkers/duplicate-checker.js';
import { Verdict } from '../../../cluster-sim/checkers/verdict.js';
import { TestPartition } from '../../core/streams/support/partition.js';

const nowMs = 1_800_000_000_000;
const laterMs = nowMs + 365 * 24 * 3_600_000;
const auditEvent = '{"time":"2027-01-15T08:00:00.000Z","action":"configure"}';

/** The record is stored, and then an append that is a year ahead lets its receipt expire. */
async function afterExpiry(record: string) {
  const verdict = new Verdict(
    () => 0,
    () => {},
  );
  const checker = new DuplicateChecker(verdict);
  const partition = new TestPartition();
  partition.featureLevel = 6;
  partition.timeMs = nowMs;
  partition.create('s');
  async function send(text: string, id = {}) {
    const usual = { sender: 7, slot: 0, number: 1, oldestOpen: 0, sentMs: nowMs, isRetry: false };
    const result = await partition.append('s', [text], { id: { ...usual, ...id } });
    checker.applied(partition.log.at(-1)!, result);
    return result;
  }
  await send(record);
  partition.timeMs = laterMs;
  await send('other', { sender: 8, sentMs: laterMs });
  return { send, broken: () => verdict.violation?.message };
}

test('an audit event may be stored again once the stream has said that its receipt has expired', async () => {
  const { send, broken } = await afterExpiry(auditEvent);
  expect(await send(auditEvent, { isRetry: true })).toMatchObject({ facts: { receipt: 'expired' } });
  expect(await send(auditEvent, { sentMs: laterMs })).toMatchObject({ firstSeq: 2 });
  expect(broken()).toBeUndefined();
  await send(auditEvent, { slot: 1, sentMs: laterMs });
  expect(broken()).toMatch(/at seq 2 and at seq 3/);
});

test('without that answer it may not', async () => {
  const { send, broken } = await afterExpiry(auditEvent);
  await send(auditEvent, { sentMs: laterMs });
  expect(broken()).toMatch(/at seq 0 and at seq 2/);
});

test('any other record may not, even after that answer', async () => {
  const { send, broken } = await afterExpiry('sample');
  await send('sample', { isRetry: true });
  await send('sample', { sentMs: laterMs });
  expect(broken()).toMatch(/at seq 0 and at seq 2/);
});
