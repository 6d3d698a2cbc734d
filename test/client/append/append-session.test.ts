import { afterEach, beforeEach, expect, test } from 'vitest';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { AppendSession } from '../../../src/client/append/append-session.js';
import type { OutgoingBatch } from '../../../src/client/append/append-session.js';
import { BatchBuffer } from '../../../src/client/append/batch-buffer.js';
import { Connection } from '../../../src/client/routing/connection.js';
import { Credentials } from '../../../src/client/common/credentials.js';
import { HeaderWriter } from '../../../src/client/wire/request-header.js';
import { defaultRetry } from '../../../src/client/common/retry.js';
import { nodePorts } from '../../../src/client/common/ports.js';
import { SessionCalls } from '../../../src/client/append/session-calls.js';
import { eventually } from '../../support/patience.js';
import { FakeServer } from '../fake-server.js';
import { SeededRandom, testSeed } from '../../integration/support/random.js';

const seeded = new SeededRandom(testSeed());

let server: FakeServer;
let connection: Connection;

beforeEach(async () => {
  server = await new FakeServer().start();
  server.add('s');
  connection = new Connection({
    addresses: [server.address],
    credentials: new Credentials({}, [server.address], () => 0),
    deadlineMs: 1000,
    retry: defaultRetry,
    logger: noLogger,
    random: () => seeded.uint32() / 2 ** 32,
    ports: nodePorts,
  });
});
afterEach(async () => {
  connection.close();
  await server.stop();
});

function batchOf(requestId: number, value: string): OutgoingBatch {
  const header = new HeaderWriter({ stream: 's' });
  const buffer = new BatchBuffer(header.bytesMax, 1024, false);
  buffer.measure(value);
  buffer.add(value);
  const { payloadBytes, recordCount } = buffer;
  const start = header.writeBefore(buffer.out.bytes, buffer.headroomBytes, {
    requestId,
    firstRecordNumber: 0,
    expectedNextSeq: undefined,
    codec: 0,
    recordCount,
    uncompressedBytes: payloadBytes,
    payloadBytes,
  });
  return { requestId, payloadBytes, request: buffer.out.bytes.subarray(start, buffer.out.length) };
}

test('a call that has nothing to do is ended, and the next batch opens another one', async () => {
  let stored = 0;
  const session = new AppendSession(
    new SessionCalls(connection),
    { stream: 's', idempotent: false, inFlightBatchesMax: 1, gatherBytes: 1, giveUpAfterMs: 1000, idleMsMax: 30 },
    {
      stored: () => (stored += 1),
      failed: (_batch, error) => {
        throw error;
      },
      interrupted: () => {},
      resumed: () => {},
      mayGo: () => {},
    },
  );
  session.offer(batchOf(1, 'a'));
  await eventually(() => expect(stored).toBe(1));
  expect([server.sessions, server.openSessions]).toEqual([1, 1]);
  await eventually(() => expect(server.openSessions).toBe(0));
  session.offer(batchOf(2, 'b'));
  await eventually(() => expect(stored).toBe(2));
  expect(server.sessions).toBe(2);
  expect(server.values('s')).toEqual(['a', 'b']);
  session.end();
});
