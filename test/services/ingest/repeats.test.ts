/** A producer sends a request again after the node has come to make other records of it. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { LogboomClient } from '../../../src/client/index.js';
import { ClusterView } from '../../../src/server/cluster/common/cluster-view.js';
import { startSecuredNode } from '../../support/secured-node.js';

const tokens = { admin: 'token-of-an-admin-0123456789', sender: 'token-of-a-sender-0123456789' };

async function startNode(flags: string[] = []) {
  const { node } = await startSecuredNode(
    {
      admin: { token: tokens.admin, cluster: ['admin'], grants: [{ streams: '*', rights: ['admin', 'read'] }] },
      sender: { token: tokens.sender, grants: [{ streams: '*', rights: ['append'] }] },
    },
    ['--api-enabled', ...flags],
  );
  const client = new LogboomClient({ address: node.addresses.grpc, token: tokens.admin });
  onTestFinished(() => client.close());
  await client.topics.create('app', { shards: 1 });
  const post = async (query: string, lines: readonly string[]): Promise<unknown> => {
    const headers = { authorization: `Bearer ${tokens.sender}` };
    const url = `${node.addresses.api}/v1/topics/app/records?${query}`;
    const answer = await fetch(url, { method: 'POST', headers, body: lines.join('\n') });
    const { repeated, error } = (await answer.json()) as { repeated?: number; error?: { reason: string } };
    return error?.reason ?? repeated;
  };
  const stored = async (): Promise<string[]> => {
    const texts: string[] = [];
    for await (const { text } of client.read('app')) texts.push(text);
    return texts;
  };
  return { post, stored };
}

test('records whose times are now read otherwise are a repeat, and other records are a conflict', async () => {
  const { post, stored } = await startNode();
  const line = 'producer_id=line&record_number=0';
  expect(await post(line, ['2024-03-01 10:00:00 up'])).toBe(0);
  expect(await post(`${line}&time=auto&time_zone=Asia/Tokyo`, ['2024-03-01 10:00:00 up'])).toBe(1);
  expect(await post(`${line}&time=auto`, ['2024-03-01 10:00:00 UP'])).toBe('PRODUCER_CONFLICT');

  const event = (time: string, more = {}): string[] => [JSON.stringify({ m: 'up', t: time, n: 1, l: 'a', ...more })];
  const fields = 'record_number=0&message_field=m&time_field=t&label_fields=l';
  const local = `producer_id=local&${fields}&time_zone=`;
  expect(await post(`${local}UTC`, event('2024-03-01 10:00:00'))).toBe(0);
  expect(await post(`${local}UTC`, event('2024-03-01 10:00:00'))).toBe(1);
  // The text of the time is not stored, so this could be another record.
  expect(await post(`${local}Asia/Kathmandu`, event('2024-03-01 10:00:00'))).toBe('PRODUCER_CONFLICT');
  for (const other of [
    ...['2024-03-01 10:00:01', '2024-03-02 10:00:00', '2024-03-01 10:15:00 GMT'].map((time) => event(time)),
    event('', { t: undefined }),
    ...[{ n: 2 }, { l: 'b' }, { o: 1 }].map((more) => event('2024-03-01 10:00:00', more)),
  ])
    expect(await post(`${local}UTC`, other), other[0]).toBe('PRODUCER_CONFLICT');

  expect(await post(`producer_id=utc&${fields}`, event('2024-03-01T10:00:00Z'))).toBe(0);
  expect(await post(`producer_id=utc&${fields}`, event('2024-03-01T11:00:00Z'))).toBe('PRODUCER_CONFLICT');
  expect(await stored()).toEqual(['2024-03-01 10:00:00 up', 'up', 'up']);
});

test('a time field that stays in the record may be read otherwise, and one that names UTC as an earlier release did', async () => {
  // While the level is below 5, a node of an earlier release may store records.
  const level = vi.spyOn(ClusterView.prototype, 'featureLevel', 'get').mockReturnValue(4);
  onTestFinished(() => level.mockRestore());
  const { post } = await startNode();
  const whole = 'producer_id=whole&record_number=0&time_field=t&time_zone=';
  expect(await post(`${whole}UTC`, ['{"t":"2024-03-01 10:00:00"}'])).toBe(0);
  expect(await post(`${whole}Asia/Kathmandu`, ['{"t":"2024-03-01 10:00:00"}'])).toBe(1);

  const send = (field: string, time: string, producer = 'p'): Promise<unknown> =>
    post(`producer_id=${producer}&record_number=0&message_field=m&time_field=${field}&time_zone=Asia/Tokyo`, [
      JSON.stringify({ m: 'up', [field]: `2024-03-01 ${time}` }),
    ]);
  expect([await send('t', '10:00:00'), await send('UtcTime', '10:00:00')]).toEqual([0, 1]);
  level.mockRestore();
  expect(await send('UtcTime', '10:00:00')).toBe(1);
  // This record was stored after the upgrade, so one that is the zone's offset later is another.
  const later = [await send('UtcTime', '01:00:00', 'new'), await send('UtcTime', '10:00:00', 'new')];
  expect(later).toEqual([0, 'PRODUCER_CONFLICT']);
  for (const time of ['11:00:00', '10:00:00Z']) expect(await send('UtcTime', time)).toBe('PRODUCER_CONFLICT');
});

test('a request whose batches now end elsewhere is a repeat, and what it had left out is stored', async () => {
  const { post, stored } = await startNode();
  // Times make these records larger, so that fewer of them fit into a batch of 1 MiB.
  const lines = Array.from({ length: 9000 }, (_, index) => `2024-03-01 10:00:00 ${index} ${'x'.repeat(300)}`);
  const request = 'producer_id=p&record_number=0&label=host=web';
  expect(await post(request, lines.slice(0, 5000))).toBe(0);
  expect(await post('producer_id=other&record_number=0', ['between'])).toBe(0);
  expect(await post(`${request}&time=auto`, lines.with(4000, 'other'))).toBe('PRODUCER_OVERLAP');
  expect(await post(`${request}&time=auto`, lines)).toBe(5000);
  expect(await post(request, lines)).toBe(9000);
  expect(await stored()).toEqual(lines.toSpliced(5000, 0, 'between'));
});
