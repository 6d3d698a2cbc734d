/** Records on which LogQL's columns and DuckDB could differ, and statements that aggregate them. */
import { shardName } from '../../../src/lib/base/shards.js';
import type { LogboomClient } from '../../../src/client/index.js';
import type { SeededRandom } from '../../integration/support/random.js';

const midnightSecond = 1_700_006_400;

/** Each batch has one of these among regular lines, so that no other gives its block the same traits. */
const oddLines = [
  ...[
    '""',
    'null',
    'true',
    '1.50',
    '"1.50"',
    '2.0',
    '-0',
    '1e2',
    '"1e2"',
    '0.00000012',
    '-NaN',
    '[1, 2]',
    '{}',
    '{"c": 1}',
  ],
  ...['123456789012345678901234567890', String.raw`"\u0000\"\ud83d\ude00"`, `"${'long '.repeat(60)}"`],
].flatMap((value) => [`{"s":${value},"a":{"b":${value}}}`]);
oddLines.push(
  ...['{"s":null,"s":"second"}', '{"s":"","s":"second"}', '{"a":1,"a":{"b":2}}', '{"a":{"c":1},"a":{"b":2}}'],
  ...[
    '{"a.b":"dotted"}',
    '{"a_b":"joined"}',
    '{"a-b":3,"a":{"b":4}}',
    String.raw`{"\u0073":"escaped"}`,
    '{"S":"upper"}',
  ],
  ...['\uFEFF{"s":"marked"}', String.raw`{"s":"half","z":["\ud800"]}`, '{"s":"comma",}', '{"s":"cut', '{"s":"x"} rest'],
  ...[
    '[{"s":1}]',
    '17',
    '',
    'level=warn s=pair n=3',
    'T\u0130MED OUT',
    'ta\u017F\u212A timed\nout',
    'timed数out',
    '{"n":"many"}',
  ],
);

export async function appendRaggedRows(client: LogboomClient, random: SeededRandom): Promise<void> {
  await client.topics.create('logs', { shards: 2 });
  const jsonLine = (): string =>
    JSON.stringify({
      level: random.pick(['info', 'info', 'error']),
      s: random.pick(['timed out', 'task', 'Task done', undefined]),
      n: random.pick([random.below(2000), random.below(9), null]),
      // Sums of quarters are exact in any order.
      f: random.below(40) / 4,
      a: random.pick([{ b: random.pick([200, 500]) }, undefined]),
      id: random.bytes(16).toString('hex'),
    });
  const broken = Buffer.from('{"s":"\xe4\xb8 task"}', 'latin1');
  for (const [batch, odd] of [...oddLines, broken, ...Array.from({ length: 12 }, () => undefined)].entries()) {
    const app = odd === undefined ? random.pick(['json', 'json', 'text']) : `odd-${batch}`;
    const labels = { app, ...random.pick([{}, {}, { zone: 'eu' }, { severity: 'warn' }, { app_level: 'debug' }]) };
    const records = Array.from({ length: 40 }, (_, at) => {
      const second = midnightSecond + 900 * (batch - 24) + random.pick([-1, 0, random.below(1800)]);
      const nanos = random.pick([0, 999, 1000, 500_000_000, 999_999_999]);
      const usual = app === 'text' ? `GET /${random.below(20)} ${random.pick(['timed out', 'ERROR'])}` : jsonLine();
      const attributes = random.pick<Record<string, string>>([
        {},
        { zone: 'us' },
        { zone: 'z'.repeat(300) },
        { lvl: 'fatal' },
      ]);
      return {
        value: at === 20 ? (odd ?? usual) : usual,
        timestampNanos: batch === 0 && at < 2 ? BigInt(at - 1) : BigInt(second) * 1_000_000_000n + BigInt(nanos),
        attributes: batch % 7 === 0 ? attributes : {},
      };
    });
    await client.append(shardName('logs', batch % 2), records, { labels });
  }
}

const number = "try((line->>'n')::INT)";

export const keys = [
  ...["attributes->>'app'", "json_extract_string(attributes, '$.zone')", 'shard', 'length(line)', 'strlen(logs.line)'],
  ...["->>'s'", "->>'$.a.b'", "->'a'->>'b'", "->>'a.b'", "->>'a_b'", "::JSON->>'a'", "->>'id'"].map(
    (path) => `try(line${path})`,
  ),
  ...['detected_level', 's', 'a.b', 'zone'].map((name) => `logql_field(line, attributes, '${name}')`),
  "try((line->>'s')::DOUBLE)",
  "try(coalesce(line->>'s', 'none'))",
  `CASE WHEN ${number} > 1000 THEN 'slow' END`,
  "date_trunc('hour', time)",
  'time::DATE',
  'time_bucket(INTERVAL 7 MINUTE, time)',
  "time_bucket('6 hours', time::TIMESTAMP)",
  'floor(extract(epoch FROM time) / 700) * 700',
  'epoch_ms(time) // 900000',
  "hour(time AT TIME ZONE 'Asia/Kathmandu')",
  "strftime(time, '%d %H:%M')",
];

export const aggregates = [
  ...['count(*)', 'count(1)', `count(${number})`, `count_if(${number} > 5)`, "count(DISTINCT try(line->>'s'))"],
  ...['sum', 'avg', 'min', 'max'].map((name) => `${name}(${number})`),
  ...['DOUBLE', 'FLOAT', 'DECIMAL(4, 2)', 'DECIMAL(30, 9)', 'SMALLINT', 'TINYINT', 'UBIGINT'].flatMap((type) =>
    ['sum', 'avg'].map((name) => `${name}(try(line->>'f')::${type})`),
  ),
  ...['min(time)', 'max(time)', 'sum(length(line))', `sum(DISTINCT ${number})`, 'sum(count(*)) OVER ()'],
  `avg(${number}) FILTER (WHERE shard = 1)`,
  'count(*) / (SELECT count(*) FROM logs)',
];

export const conditions = [
  "(attributes->>'app') IN ('json', 'text', 'odd-7')",
  "(attributes->>'zone') IS NULL",
  "try(line->>'level') = 'error'",
  "try(line->>'s') LIKE '%imed%'",
  `${number} >= 500`,
  `${number} < 3`,
  "try((line->>'s')::INT) = 2",
  "TRY_CAST(try(line->>'$.a.b') AS DOUBLE) > 200.5",
  `time > to_timestamp(${midnightSecond})`,
  "time BETWEEN '2023-11-14 20:00:00.000001Z' AND TIMESTAMP '2023-11-15 02:14:59.5'",
  'time < now() - INTERVAL 1 DAY',
  ...["LIKE '%timed out%'", "NOT LIKE '%task%'", "ILIKE '%timed_out%'", "NOT ILIKE '%TASK%'", "LIKE '{%5%}'"].map(
    (test) => `line ${test}`,
  ),
  "contains(lower(line), 'task')",
  "starts_with(line, '{')",
  "ends_with(line, '\"}')",
];

export function randomAggregation(random: SeededRandom): string {
  const key = random.pick(keys);
  const values = `${random.pick(aggregates)}, ${random.pick(aggregates)}`;
  const [one, other] = [random.pick(conditions), random.pick(conditions)];
  const from = `FROM logs WHERE ${random.pick(['true', one, `${one} AND ${other}`, `${one} OR NOT (${other})`])}`;
  return random.pick([
    `SELECT ${values} ${from}`,
    `SELECT ${key}, ${values} ${from} GROUP BY 1`,
    `SELECT ${key} AS k, ${random.pick(keys)} AS l, ${values} ${from} GROUP BY k, l HAVING count(*) > 1`,
    `SELECT ${key} AS k, count(*) FILTER (WHERE ${other}) AS n ${from} GROUP BY ALL ORDER BY n DESC, k LIMIT 5`,
    `SELECT DISTINCT ${key} ${from} ORDER BY ALL`,
    `WITH t AS (SELECT ${key} AS k, ${values} ${from} GROUP BY ROLLUP (k)) FROM t`,
    `WITH t AS (SELECT ${key} AS k, ${number} AS n ${from}) SELECT k, count(*), avg(t.n) FROM t GROUP BY k`,
    `SELECT count(k) FROM (SELECT ${key} AS k ${from})`,
  ]);
}
