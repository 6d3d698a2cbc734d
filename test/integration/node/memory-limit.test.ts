/** A node with default settings under a real limit of 512 MB, which it finds by itself. */
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test, type TestContext } from 'vitest';
import { isSoak, rounds } from '../../support/rounds.js';
import { memoryCgroup } from './memory-cgroup.js';
import { launcher, ServerHost } from '../support/server-process.js';

const panels = [
  'sum by (detected_level) (count_over_time({container="main"} [10s]))',
  'sum by (route) (count_over_time({container="main"} | json | status >= 500 [10s]))',
  '{container="main"} |= "rror"',
  '{pod="pod-7"}',
];
const largeStatement = "SELECT length(string_agg(repeat('x', 100000) || i, '')) FROM range(20000) AS t(i)";
const namesALimit = /(query|sql|read)\.\w+|container's memory limit/;
/** A large answer is rendered while it is sent. After its status, the server can refuse it only by aborting it. */
const cutOff = 'the answer was cut off';

const noise = (seed: number, length: number): string =>
  createHash('shake128', { outputLength: length / 2 })
    .update(String(seed))
    .digest('hex');

async function limitedNode(context: TestContext) {
  const group = memoryCgroup(context, 512e6);
  const host = await ServerHost.make({ api: { enabled: true } });
  await host.spawn({}, [...group.nodeFlags, launcher, 'server']).started();
  const call = async (path: string, init?: RequestInit): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${host.port + 3}${path}`, init);
    if (!response.ok) throw new Error(await response.text());
    return (await response.text().catch(() => Promise.reject(new Error(cutOff)))).slice(0, 4096);
  };
  let sent = 0;
  const line = (id: number, length: number): string =>
    JSON.stringify({
      level: id % 50 === 0 ? 'error' : 'info',
      status: id % 50 === 0 ? 503 : 200,
      route: `/route/${id % 7}`,
      id,
      msg: noise(id, length),
    });
  const sql = (body: string): Promise<string> => call('/v1/sql?format=jsonl', { method: 'POST', body });
  const query = (text: string, rest = 'step=10&limit=100'): Promise<string> =>
    call(`/loki/api/v1/query_range?since=15m&${rest}&query=${encodeURIComponent(text)}`);
  return {
    call,
    sql,
    query,
    push(topic: string, pod: number, lines: number, length = 80): Promise<string> {
      const values = Array.from({ length: lines }, () => [`${Date.now()}000000`, line(sent++, length)]);
      return call('/loki/api/v1/push', {
        method: 'POST',
        headers: { 'content-type': 'application/json', 'x-logboom-topic': topic },
        body: JSON.stringify({ streams: [{ stream: { container: 'main', pod: `pod-${pod}` }, values }] }),
      });
    },
    async expectUnharmed(): Promise<void> {
      expect({ hasExited: host.process.hasExited, kills: group.kills() }).toEqual({ hasExited: false, kills: 0 });
      const count = encodeURIComponent('sum(count_over_time({container="main"} [1d]))');
      expect(await call(`/loki/api/v1/query?query=${count}`)).toContain(`"${sent}"]`);
    },
  };
}

test('it takes 1,000 lines a second with a dashboard and SQL, and refuses what does not fit', async (context) => {
  const node = await limitedNode(context);
  await node.push('web', 0, 5);
  let isOver = false;
  const sending = Array.from({ length: 40 }, async (_, sender) => {
    for (let pod = sender; !isOver; pod = (pod + 40) % 400) await Promise.all([node.push('web', pod, 5), sleep(200)]);
  });
  const watch = async (): Promise<void> => {
    for (let refresh = 0; refresh < rounds(1, 20); refresh += 1) {
      await sleep(rounds(1000, 5000));
      const statement = "SELECT count(DISTINCT line ->> 'level') AS levels FROM web";
      const [rows] = await Promise.all([node.sql(statement), ...panels.map((panel) => node.query(panel))]);
      expect(JSON.parse(rows)).toEqual({ levels: 2 });
    }
    await expect(node.sql(largeStatement)).rejects.toThrow(namesALimit);
  };
  await Promise.all([watch().finally(() => (isOver = true)), ...sending]);
  const everyLine = 'count_over_time({container="main"} | json [15m] offset -15m)';
  await expect(node.query(everyLine, 'step=100ms')).rejects.toThrow(namesALimit);
  await node.expectUnharmed();
}, 600_000);

test.runIf(isSoak)(
  'many large queries at once are answered or refused',
  async (context) => {
    const node = await limitedNode(context);
    for (let pod = 0; pod < 100; pod += 1) {
      await node.push(`web${pod % 10}`, pod, 1000, 400);
      await node.push(`wide${pod % 10}`, pod, 2, 900_000);
    }
    const everyLine = 'count_over_time({topic=~"web.+"} | json [1m])';
    const requests = [
      () => node.query('{topic=~"wide.+"}', 'limit=5000'),
      () => node.query('{topic=~"web.+"} | json | line_format "{{repeat 100 .msg}}"', 'limit=5000'),
      () => node.query(`topk(3, ${everyLine})`),
      () => node.query('count_over_time({topic=~"wide.+"} | json [1m])'),
      () => node.query(Array(40).fill('count_over_time({topic="web1"} | json [1m])').join(' + ')),
      () => node.query('rate({container="main"} [15m] offset -15m)', 'step=100ms'),
      () => node.call(`/loki/api/v1/patterns?query=${encodeURIComponent('{container="main"}')}`),
      () =>
        node.sql(`SELECT max(line) FROM (${Array.from({ length: 10 }, (_, n) => `FROM wide${n}`).join(' UNION ')})`),
      () => node.sql(largeStatement),
    ];
    const burst = requests.flatMap((request) => Array.from({ length: 8 }, request));
    const outcomes = await Promise.allSettled([...burst, node.push('web0', 0, 1000)]);
    await node.expectUnharmed();
    const errors = outcomes.flatMap((each) => (each.status === 'rejected' ? [(each.reason as Error).message] : []));
    expect(errors.filter((message) => message !== cutOff && !namesALimit.test(message))).toEqual([]);
    expect(outcomes.at(-1)?.status).toBe('fulfilled');
  },
  600_000,
);
