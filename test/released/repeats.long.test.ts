/** Producers repeat, after an upgrade, what release 0.3.0 has stored. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { ClusterHosts } from '../integration/support/cluster-hosts.js';
import { freePorts } from '../integration/support/free-ports.js';
import { temporaryDirectory } from '../integration/support/temporary-directory.js';
import { isSoak } from '../support/rounds.js';
import { today, type Build } from './support/build.js';
import { buildOf, buildTimeoutMs } from './support/history.js';

/** The parameters and bodies of requests with one record each. They are sent as Latin-1. */
const requests = {
  line: ['format=lines', 'café'],
  object: ['format=json', '{"a":"café"}'],
  field: ['message_field=m&label_fields=l', '{"m":"café","a":"café","é":1,"l":"é"}'],
  auto: ['time=auto', '2024-03-01T10:00:00Z up'],
  named: ['message_field=m&time_field=t', '{"m":"up","t":"2024-03-01T10:00:00Z"}'],
} as const;
/** Release 0.3.0 did not take the zone from the field's name. */
const readOtherwise = [
  'message_field=m&time_field=UtcTime&time_zone=Asia/Tokyo',
  '{"m":"up","UtcTime":"2024-03-01 10:00:00"}',
] as const;

test.runIf(isSoak)(
  'a repeat is recognized, even if its time is now read otherwise, and nothing is stored twice',
  async () => {
    const release = await buildOf('480e0bbe');
    const port = await freePorts(1);
    const cluster = await ClusterHosts.alone({
      partitions: 1,
      disk: { lowWaterMarkBytes: 0 },
      api: { enabled: true, port },
    });
    const node = cluster.node(1);
    const post = async (id: string, [query, body]: readonly [string, string]): Promise<unknown> => {
      const url = `http://127.0.0.1:${port}/v1/topics/web/records?producer_id=${id}&record_number=0&${query}`;
      return (await fetch(url, { method: 'POST', body: Buffer.from(`${body}\n`, 'latin1') })).json();
    };
    const stdin = `${readOtherwise[1]}\n2024-03-01 10:00:00 café\n`;
    const file = path.join(temporaryDirectory(), 'app.log');
    writeFileSync(file, stdin, 'latin1');
    const env = { XDG_STATE_HOME: temporaryDirectory() };
    const sendAll = async (build: Build, repeated: number): Promise<unknown> => {
      node.program = build.server;
      await cluster.start();
      await node.client().topics.create('web', { shards: 1, ifNotExists: true });
      for (const [id, request] of Object.entries(requests))
        expect(await post(id, request), id).toMatchObject({ accepted: 1, repeated });
      const append = ['append', 'web', '--address', node.address, '--time=auto', '--time-zone=Asia/Tokyo'];
      await build.output([...append, '--producer=file', file], { env });
      await build.output([...append, '--producer=pipe'], { env, stdin });
      return post('zone', readOtherwise);
    };

    expect(await sendAll(release, 0)).toMatchObject({ accepted: 1 });
    await node.process.kill();
    expect(await sendAll(today, 1)).toMatchObject({ accepted: 1, repeated: 1 });
    expect([...(await node.client().readPage('web', { fromSeq: 0 }))]).toHaveLength(10);
  },
  buildTimeoutMs,
);
