/** Random records and random statements about them. Both draw from few words, so that conditions meet some rows and miss others. */
import { shardName } from '../../../src/lib/base/shards.js';
import type { LogboomClient } from '../../../src/client/index.js';
import type { SeededRandom } from '../../integration/support/random.js';

/** A row as the docs describe it, with times in microseconds. */
export interface PlainRow {
  readonly topic: string;
  readonly time: number;
  readonly append_time: number;
  readonly shard: number;
  readonly seq: number;
  readonly line: string;
  readonly attributes: string;
}

const firstSecond = 1_700_000_000;
const batchesPerShard = 12;
const words = [
  ...['error', 'ERROR', 'GET', '100%', 'a_b', 'a.b*', String.raw`c:\dir`, "it's", '"q"', '\t', '数据库连接超时', '😀'],
  ...[
    'connection reset by peer',
    'CONNECTION RESET BY PEER',
    'conne\u0130ion',
    'conneiion',
    'tas\u212A',
    'task',
    '\uFFFD',
  ],
];
const rareWord = (number: number): string => `request-${(number * 2654435761).toString(16)}-0123456789abcdef`;
const apps = ['api', 'db', 'a.i', '前端', 'say "x"'];
const levels = ['info', 'warn', 'error'];

export async function appendRandomRows(
  client: LogboomClient,
  random: SeededRandom,
  topics: Record<string, number>,
): Promise<PlainRow[]> {
  const rows: PlainRow[] = [];
  for (const [topic, shards] of Object.entries(topics)) {
    await client.topics.create(topic, { shards });
    for (let shard = 0; shard < shards; shard++) {
      for (let batch = 0; batch < batchesPerShard; batch++) {
        const labels = random.below(5) === 0 ? undefined : { 'service.name': random.pick(apps) };
        const records = Array.from({ length: random.between(1, 60) }, () => recordOf(random, batch));
        const codec = random.pick(['zstd', 'zstd', 'none'] as const);
        const { firstSeq, appendTimeMs } = await client.append(shardName(topic, shard), records, { labels, codec });
        records.forEach(({ value, timestampNanos, attributes }, index) => {
          const time = timestampNanos === undefined ? appendTimeMs * 1000 : Number(timestampNanos / 1000n);
          const fields = JSON.stringify({ service_name: labels?.['service.name'], ...attributes });
          const line = value.toString();
          rows.push({
            topic,
            time,
            append_time: appendTimeMs * 1000,
            shard,
            seq: firstSeq + index,
            line,
            attributes: fields,
          });
        });
      }
    }
  }
  return rows;
}

function recordOf(
  random: SeededRandom,
  batch: number,
): { value: Buffer; timestampNanos: bigint | undefined; attributes: Record<string, string> } {
  const parts = Array.from({ length: random.below(7) }, () => Buffer.from(`${random.pick(words)} `));
  if (random.below(10) === 0) parts.push(Buffer.from(rareWord(batch)));
  if (random.below(40) === 0)
    parts.splice(random.below(2) * parts.length, 0, Buffer.from(random.pick([[0xff], [0xe4, 0xb8], [0x80]])));
  const second = firstSecond + 10 * batch + random.below(12);
  const nanos = BigInt(second) * 1_000_000_000n + BigInt(random.pick([0, 0, 1, 999, 1000, 999_999_999]));
  const attributes: Record<string, string> = {};
  if (random.below(3) > 0) attributes['level'] = random.pick(levels.slice(0, 1 + (batch % 3)));
  if (random.below(4) === 0) attributes['code'] = String(random.pick([200, 404, 500]));
  const value = batch % 3 === 1 && random.below(8) > 0 ? Buffer.from(jsonLine(random, batch)) : Buffer.concat(parts);
  return { value, timestampNanos: random.below(200) === 0 ? undefined : nanos, attributes };
}

/** Each value as a line spells it, and as DuckDB's `->>` gives it. */
const jsonValues: readonly (readonly [written: string, text: string])[] = [
  ['500', '500'],
  ['"500"', '500'],
  ['-0', '0'],
  ['1.50', '1.5'],
  ['1e2', '100.0'],
  ['true', 'true'],
  ['NaN', 'NaN'],
  ['"timeout"', 'timeout'],
  [String.raw`"t\u0069meout"`, 'timeout'],
  [String.raw`"\/a \"q\" \\u0041 \u00e9"`, String.raw`/a "q" \u0041 é`],
  [String.raw`[ "\u000aext" ]`, String.raw`["\next"]`],
  ['""', ''],
];

function jsonLine(random: SeededRandom, batch: number): string {
  const value = (): string => random.pick(jsonValues.slice(batch % 4, batch % 2 === 0 ? undefined : 6))[0];
  const member = (): string =>
    random.pick([`"a":${value()}`, `"a.b":${value()}`, `"a":{"b":${value()}}`, `"c":${value()}`]);
  return `{${Array.from({ length: random.between(1, 3) }, member).join()}${random.below(30) === 0 ? ',' : ''}}`;
}

export interface RandomStatement {
  readonly text: string;
  readonly parameters: readonly string[];
}

export function randomStatement(random: SeededRandom, [first, second]: readonly [string, string]): RandomStatement {
  const parameters: string[] = [];
  const value = (text: string): string =>
    random.below(4) === 0 ? `$${parameters.push(text)}` : `'${text.replaceAll("'", "''")}'`;
  const oneOf = (...makers: (() => string)[]): string => random.pick(makers)();
  const word = (): string => (random.below(2) === 0 ? rareWord(random.below(batchesPerShard)) : random.pick(words));
  const comparison = (): string => random.pick(['=', '<', '<=', '>', '>=', '<>']);
  const instant = (): string => {
    const at = firstSecond + random.below(10 * batchesPerShard);
    const text = new Date(1000 * at).toISOString();
    return oneOf(
      () => value(text),
      () => `TIMESTAMP '${text.slice(0, -1)}'`,
      () => `to_timestamp(${at})`,
      () => `(${value(text)}::TIMESTAMPTZ - INTERVAL ${random.below(20)} SECOND)`,
    );
  };
  const member = (t: string): string =>
    `try(${t}line${random.pick(["->>'a'", "->>'c'", "->>'a.b'", "->>'$.a.b'", "->'a'->>'b'", "::JSON->>'c'"])})`;
  const memberText = (): string => value(random.pick(jsonValues)[1]);
  const leaf = (t: string): string =>
    oneOf(
      () => `${member(t)} = ${memberText()}`,
      () => `${member(t)} IN (${memberText()}, ${memberText()})`,
      () =>
        `${member(t)} ${random.pick(['LIKE', 'ILIKE'])} ${value(random.pick(['%timeo%', '%next%', 'TIME%', '%.5']))}`,
      () => `regexp_matches(${member(t)}, ${value(random.pick(['imeout|true', 'next', '^5']))})`,
      () => `contains(lower(${t}line), ${value(word())})`,
      () =>
        `regexp_matches(${t}${random.pick(['line', "attributes->>'level'"])}, ${value(random.pick(['ERR|warn', 'Task']))}, 'i')`,
      () => `${t}time ${comparison()} ${instant()}`,
      () => `${instant()} ${comparison()} ${t}time`,
      () => `${t}time ${random.pick(['', 'NOT '])}BETWEEN ${instant()} AND ${instant()}`,
      () => `${t}time ${random.pick(['<', '>'])} now() - INTERVAL '1 day'`,
      () => `${t}seq ${comparison()} ${random.below(400)}${random.pick(['', '.5'])}`,
      () => `${t}shard ${comparison()} ${random.between(-1, 2)}`,
      () => `${t}line ${random.pick(['LIKE', 'LIKE', 'ILIKE', 'NOT LIKE'])} ${value(`%${word()}%`)}`,
      () => `${t}line ${random.pick(['LIKE', 'ILIKE'])} ${value(`%${word()}_%${word()}%`)}`,
      () => `${random.pick(['contains', 'starts_with', 'ends_with'])}(${t}line, ${value(word())})`,
      () => `${t}line = ${value(`${word()} `)}`,
      () =>
        `regexp_matches(${t}line, ${value(random.pick([`${rareWord(3)}|GET`, '(?i)reset by', 'task.*error', '^$']))})`,
      () => `(${t}attributes->>'service_name') ${random.pick(['=', '=', '<>'])} ${value(random.pick(apps))}`,
      () => `(${t}attributes->>'service_name') IN (${value(random.pick(apps))}, ${value(random.pick(apps))})`,
      () => `json_extract_string(${t}attributes, '$.level') = ${value(random.pick(levels))}`,
      () => `(${t}attributes->>'code') ${random.pick(['IS NULL', 'IS NOT NULL', "= '404'", "NOT IN ('200')"])}`,
      () =>
        `(${t}attributes->>'service_name') ${random.pick(['LIKE', 'ILIKE', 'NOT LIKE'])} ${value(random.pick(['a%', 'A_I', 'a.%', '_端', '%', '%"x"']))}`,
      () =>
        `${random.pick(['contains', 'starts_with', 'ends_with'])}(${t}attributes->>'level', ${value(random.pick(['r', 'in', 'n', '']))})`,
    );
  const condition = (tables: readonly string[] = [''], depth = 2): string => {
    const part = (): string => condition(tables, depth - 1);
    if (depth === 0 || random.below(3) === 0) return leaf(random.pick(tables));
    return oneOf(
      () => `(${part()} AND ${part()})`,
      () => `(${part()} AND ${part()})`,
      () => `(${part()} OR ${part()})`,
      () => `(NOT (${part()}) AND ${part()})`,
    );
  };
  const table = (): string => random.pick([first, second]);
  const join = (): string => random.pick(['JOIN', 'LEFT JOIN', 'RIGHT JOIN', 'FULL JOIN']);
  const text = oneOf(
    () => `SELECT * FROM ${table()} WHERE ${condition()}`,
    () => `SELECT * FROM ${table()} WHERE ${condition()}`,
    () => `SELECT count(*) FROM ${table()} WHERE ${condition()}`,
    () => `SELECT shard, sum(seq), max(append_time) FROM ${table()} WHERE seq > ${random.below(300)} GROUP BY ALL`,
    () => `SELECT attributes->>'level', count(*), min(time), max(line) FROM ${table()} WHERE ${condition()} GROUP BY 1`,
    () => `SELECT seq, lag(line) OVER (PARTITION BY shard ORDER BY seq) FROM ${table()} WHERE ${condition()}`,
    () => `SELECT line FROM ${table()} WHERE ${condition()} ORDER BY time DESC, shard, seq LIMIT 7`,
    () =>
      `SELECT a.seq, b.line FROM ${table()} a ${join()} ${table()} b ON a.seq = b.seq + 50 WHERE ${condition(['a.', 'b.'])}`,
    () =>
      `SELECT seq, a.line FROM ${first} a ${join()} ${second} b USING (seq) WHERE seq < 99 AND ${condition(['a.', 'b.'])}`,
    () =>
      `SELECT a.seq, b.seq FROM ${first} a ASOF JOIN ${second} b ON a.seq >= 2 * b.seq WHERE b.shard = 0 AND ${condition(['b.'])}`,
    () => `SELECT seq FROM ${table()} WHERE ${condition()} UNION ALL SELECT seq FROM ${table()} WHERE ${condition()}`,
    () => `SELECT seq, (SELECT count(*) FROM ${table()}) FROM ${table()} WHERE ${condition()}`,
    () =>
      `SELECT seq FROM ${table()} a WHERE ${condition()} AND seq IN (SELECT seq FROM ${table()} b WHERE ${condition(['a.', 'b.'])})`,
    () =>
      `WITH ${first} AS (SELECT * REPLACE (upper(line) AS line) FROM ${first}) SELECT line FROM ${first} WHERE ${condition()}`,
    () => `SELECT line FROM ${table()} t(append_time, time) WHERE ${condition()}`,
  );
  return { text, parameters };
}
