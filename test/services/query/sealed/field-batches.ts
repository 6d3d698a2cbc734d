/** Batches for the parts that derived versions 2 and 3 have added. Golden files were made of them, so they must not change. */
import { createHash } from 'node:crypto';
import type { StoredBatch } from '../../../../src/services/query/segment/batch-facts.js';
import { batchOf, storedOf, type Line } from '../segment/support.js';

const digest = (at: number, encoding: 'hex' | 'base64'): string =>
  createHash('md5').update(String(at)).digest(encoding);

/** These lines fill a group, which so has an outline. `path` is an optional column that is kept, and `id` is not kept. */
const json = (at: number): string =>
  JSON.stringify({
    time: new Date(1_800_000_000_000 + at).toISOString(),
    level: at % 7 === 0 ? 'error' : 'info',
    msg: ['served from the cache', 'Timed Out', 'Übergröße ΣΟΦΙΑ', 'said "no"'][at % 4],
    id: digest(at, 'hex'),
    http: { path: `/invoices/${at}`, status: 200 + (at % 3), seconds: (at % 50) / 8 },
    roles: at % 5 === 0 ? ['admin'] : [],
  });

const other = (at: number): string =>
  [
    `level=warn user=u${at % 9} took=1.50 token=${digest(at, 'base64')}`,
    `\x1b[31mERROR\x1b[0m 10.0.0.${at % 5} refused`,
    '{"__error__":"own","a.b":1,"a":{"b":2}}',
    '{"cut":"off","at":1',
  ][at % 4]!;

const lineAt = (at: number): Line => ({
  value: at < 400 ? json(at) : other(at),
  timeNanos: 1_800_000_000_000_000_000n + BigInt(1_000_003 * at),
  labels: { app: at < 400 ? 'api' : 'web' },
  attributes: { zone: `z${at >> 7}` },
});

export const fieldBatches: StoredBatch[] = Array.from({ length: 11 }, (_, batch) =>
  storedOf(
    batchOf(
      40 * batch,
      Array.from({ length: 40 }, (__, at) => lineAt(40 * batch + at)),
    ),
  ),
);

/** The text of these lines is split. It has entries, more literals than can be entries, a long one, and a gap that is too long. */
function withIds(at: number): Line {
  const hash = digest(at, 'hex');
  const choice = (place: number): number => parseInt(hash[place]!, 16) % 3;
  const fields = {
    time: new Date(1_800_000_000_000 + at).toISOString(),
    order: 15_300_000 + at,
    user: { id: `u471${choice(0)}`, address: ['10.0.17.42', '2001:db8::1a2b', null][choice(1)] },
    code: ['ORA-00942', 'E40123', 'SKU_12-345'][choice(2)],
    job: digest(choice(3), 'hex').slice(0, 12),
    roles: [['admin', 'reader'], [], [{ team: 7 }]][choice(4)],
    msg: ['said "no"', 'a long message '.repeat(9), ''][choice(5)],
  };
  return { value: at === 100 ? 'no JSON '.repeat(40) : JSON.stringify(fields) };
}

export const idBatches: StoredBatch[] = [
  storedOf(
    batchOf(
      0,
      Array.from({ length: 400 }, (_, at) => withIds(at)),
    ),
  ),
];
