/** A node on a processor like QEMU's default, where V8 refuses WebAssembly with SIMD. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { launcher, ServerHost } from '../support/server-process.js';
import { smallSettings } from '../support/small-settings.js';

const flag = '--no-enable-sse4-1';

test.runIf(process.arch === 'x64' && process.platform === 'linux')(
  'a node without SIMD seals and searches, and a node with it reads its files',
  async () => {
    const host = await ServerHost.make({
      ...smallSettings,
      partitions: 1,
      sealing: { tailBatches: 0, merge: false, segmentBatches: 2, intervalMs: 10 },
    });
    const preload = path.resolve(import.meta.dirname, '../support/without-simd.cjs');
    await host.spawn({}, [flag, '--require', preload, launcher, 'server']).started();
    const client = host.client();
    await client.topics.create('web');
    for (let batch = 0; batch < 6; batch += 1)
      await client.append(
        'web',
        Array.from({ length: 500 }, (_, line) => `request ${batch}-${line}-of-the-day was Served from the cache`),
      );
    await expect.poll(async () => (await client.streams.get('web')).sealedRecords).toBe(3000);
    const expectAnswers = async (): Promise<void> => {
      const found = async (filter: string): Promise<number> =>
        (await client.search.page(`{topic="web"} ${filter}`)).hits.length;
      expect(await found('|= "request 3-77-of-the-day"')).toBe(1);
      expect(await found('|~ "(?i)-77-OF-the-day was served"')).toBe(6);
      expect(await found('|= "request 9-77-of-the-day"')).toBe(0);
    };
    await expectAnswers();
    expect((await client.sql.query("SELECT count(*) AS n FROM web WHERE line LIKE '%-77-of-the-day%'")).rows).toEqual([
      { n: 6 },
    ]);
    const { pid } = host.process;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ');
    for (const child of children) expect(readFileSync(`/proc/${child}/cmdline`, 'utf8')).toContain(flag);
    expect(host.process.faults).toEqual([]);

    await host.process.stop();
    await host.start();
    await expectAnswers();
  },
);
