import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { loadIdentity } from '../../../src/collect/agent/identity.js';
import { askStatus, StatusSocket } from '../../../src/collect/agent/status/status-socket.js';
import type { StatusReport } from '../../../src/collect/agent/status/status.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const lock = (directory: string, name: string): Promise<StatusSocket> =>
  StatusSocket.lock(directory, () => Promise.resolve({ name } as StatusReport));

test('the identity survives a new name, and the loss or damage of its file', async () => {
  const directory = await temporaryDirectory();
  const file = path.join(directory, 'identity.json');
  const identity = await loadIdentity(directory, 'web-1');
  expect(await loadIdentity(directory, 'renamed')).toBe(identity);
  await rm(file);
  expect(await loadIdentity(directory, 'web-1')).toBe(identity);
  await writeFile(file, '\0\0\0');
  expect(await loadIdentity(directory, 'web-1')).toBe(identity);
  expect(await loadIdentity(await temporaryDirectory(), 'web-1')).not.toBe(identity);
  expect(Buffer.byteLength(await loadIdentity(await temporaryDirectory(), '日'.repeat(100)))).toBeLessThanOrEqual(100);
});

test('of agents that start together one gets the directory, however long its path', async () => {
  const directory = path.join(await temporaryDirectory(), 'deep'.repeat(50));
  await mkdir(directory);
  const outcomes = await Promise.allSettled(['a', 'b'].map((name) => lock(directory, name)));
  const winners = outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : []));
  expect(winners).toHaveLength(1);
  expect(outcomes.find(({ status }) => status === 'rejected')).toMatchObject({
    reason: { reason: 'STATE_DIRECTORY_LOCKED' },
  });
  expect(await askStatus(directory)).toEqual({ name: outcomes[0]?.status === 'fulfilled' ? 'a' : 'b' });
  await winners[0]?.close();
  expect(await askStatus(directory)).toBeUndefined();
  expect(await readdir(directory)).toEqual([]);
});

test('an agent that stops while another connects to it leaves the directory to that one', async () => {
  const directory = await temporaryDirectory();
  const first = await lock(directory, 'first');
  // The connection is made before the next tick, and accepted after it.
  const stopFirst = (): void => process.nextTick(() => void first.close());
  subscribe('net.client.socket', stopFirst);
  onTestFinished(() => void unsubscribe('net.client.socket', stopFirst));
  const second = await lock(directory, 'second');
  expect(await askStatus(directory)).toEqual({ name: 'second' });
  await second.close();
});
