import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { finished } from 'node:stream/promises';
import { expect, test } from 'vitest';
import { ServedCommands } from '../../../cli/served-commands.js';

const served = new ServedCommands(['--api-enabled', '--read-in-flight-bytes=4MiB', '--read-send-timeout-ms=100']);

test('a reader that takes nothing is cut off when another waits for the memory of its page', async () => {
  await served.client.topics.create('web');
  // Small as stored, and far more as JSON than the buffers of a socket take.
  const labels = { padding: '\0'.repeat(10_000) };
  const values = Array.from({ length: 1000 }, () => 'x');
  await served.client.append('web', values, { labels });
  const url = `${served.node.addresses.api}/v1/topics/web/records`;
  const [stalled] = (await once(get(url, { agent: false }), 'response')) as [IncomingMessage];
  const outcome = finished(stalled).catch((error: unknown) => error);
  await expect.poll(() => stalled.readableLength).toBeGreaterThan(10_000);

  expect(await (await fetch(`${url}?limit=1`)).json()).toMatchObject({ records: [{ seq: 0 }] });
  stalled.resume();
  expect(await outcome).toMatchObject({ code: 'ECONNRESET' });
});
