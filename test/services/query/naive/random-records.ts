/** Batches of records of all the kinds that search must tell apart. */
import type { SeededRandom } from '../../../integration/support/random.js';
import type { NewRecord, Pairs } from './model.js';

export interface NewBatch {
  readonly codec: 'none' | 'zstd' | 'labels';
  readonly records: readonly NewRecord[];
}

/** Most event times lie in the hour after it. */
export const firstMs = Date.UTC(2024, 0, 1);
export const spanMs = 3_600_000;

export function times<Item>(count: number, make: (index: number) => Item): Item[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

const words =
  'connection Refused TIMEOUT user cache miss retry disk full Überlauf ΣΟΦΟΣ \u212Aelvin ſtate 😀 a.b*c (x) back\\slash'.split(
    ' ',
  );
const chinese = [...'数据库连接超时用户登录失败订单已创建支付成功正在重试磁盘空间不足'];
const invalidBytes = [[0xff], [0xc0, 0xaf], [0xe4, 0xb8], [0x80], [0x00], [0x0a]];

const peers = ['10.0.1.2', '10.0.1.200:443', '110.0.1.2', '10.0.2.0', 'fd00::1', '[fd00:0:1::a]:80', 'nobody'];

/** Some are cut short inside their first message. */
function jsonLine(random: SeededRandom, object: object): Buffer {
  const text = JSON.stringify(object);
  return Buffer.from(random.below(6) === 0 ? `${text.slice(0, text.indexOf('"msg":"'))}"msg":"cut` : text);
}

/** Keys that are seldom seen twice, and the usual ones with other types. */
function raggedFields(random: SeededRandom): object {
  const value = (): unknown => random.pick([1.5, -2, '404', true, null, [500], { code: 500 }, 'x'.repeat(300)]);
  const rare = times(random.below(12), () => [`key${random.below(5000)}`, value()] as const);
  return { ...Object.fromEntries(rare), [random.pick(['status', 'took', 'size', 'peer'])]: value() };
}

/** Four bytes become a short hash or a number, and more become a trace id. */
function idFrom(bytes: Buffer): string {
  const digits = String(bytes.readUInt32BE()).padStart(8, '0');
  const numbers = [digits.slice(-8), `u${digits.slice(-7)}`, `ORA-${digits.slice(-4)}`];
  return (bytes.length === 4 ? numbers[bytes[0]! % 4] : undefined) ?? bytes.toString('hex');
}

function lineOf(random: SeededRandom): Buffer {
  const id = idFrom(random.bytes(random.pick([4, 16, 16])));
  const message = times(random.between(1, 5), () => random.pick(words)).join(' ');
  const status = random.pick([200, 200, 200, 404, 500, 503]);
  const fields = {
    level: random.pick(['info', 'info', 'warn', 'error', '']),
    status: random.below(30) === 0 ? 'unknown' : status,
    took: `${random.between(1, 2000)}${random.pick(['ms', 'ms', 's'])}`,
    size: `${random.between(1, 40)}${random.pick(['B', 'KB', 'KiB'])}`,
    ...(random.below(4) === 0 && { app: 'inner' }),
    ...(random.below(4) === 0 && { service_name: 'of-line', team: 'of-line' }),
    peer: random.pick(peers),
    msg: message,
  };
  switch (random.below(10)) {
    case 0:
    case 1:
    case 2:
      return jsonLine(random, {
        ...fields,
        req: { id, 'user.name': random.pick(words), ok: status === 200 },
        tags: ['a', status],
        ...(random.below(3) === 0 && raggedFields(random)),
        none: null,
      });
    case 3:
    case 4: {
      const pairs = Object.entries({ ...fields, 'req.id': id });
      return Buffer.from(
        pairs.map(([key, value]) => `${key}=${key === 'msg' ? JSON.stringify(value) : value}`).join(' '),
      );
    }
    case 5:
    case 6: {
      const request = `${random.pick(['GET', 'POST'])} /${random.pick(['api', 'shop'])}/${id}`;
      return Buffer.from(
        `10.0.${random.below(3)}.${random.below(4)} ${request} ${status} HTTP/1.1 ${random.between(1, 5000)}`,
      );
    }
    case 7:
      return Buffer.from(times(random.between(2, 30), () => random.pick(chinese)).join('') + random.pick(['', id]));
    case 8:
      return Buffer.concat([
        Buffer.from(message),
        Buffer.from(random.pick(invalidBytes)),
        Buffer.from(id.toUpperCase()),
      ]);
    default:
      if (random.below(40) === 0) return Buffer.from(`long ${random.bytes(3000).toString('hex')}`);
      return Buffer.from(
        random.pick(['', 'x', message, `at \x1b[1;31m${message}\x1b[0m ${id}`, `at ${'a'.repeat(40)}`]),
      );
  }
}

function labelsOf(random: SeededRandom): Pairs {
  const optional: Pairs = [
    ['env', random.pick(['prod', 'test', ''])],
    ['service.name', random.pick(['shop-eu', 'shop-us', '商店'])],
    ['service_name', 'second'],
    ['topic', 'own'],
    ['2xx', 'yes'],
  ];
  return [
    [random.pick(['app', 'app', 'app', 'job']), random.pick(['web-1', 'web-2', 'db', 'Cache'])],
    ...optional.filter((_, index) => random.below(2 + 2 * index) === 0),
  ];
}

function attributesOf(random: SeededRandom): Pairs {
  const optional: Pairs = [
    ['trace.id', random.bytes(8).toString('hex')],
    ['user', random.pick(['ann', 'bo', ''])],
    ['env', 'canary'],
    ['app', 'web-1'],
    ['topic', 'other'],
    ['trace-id', 'second'],
  ];
  // The severity is no level that the evaluator would have to know.
  const ofOtlp: Pairs = [
    ['scope_name', 'library'],
    ['scope.team', random.pick(['red', 'blue'])],
    ['scope.user', 'cy'],
    ['level', random.pick(['LOUD', 'QUIET'])],
  ];
  return [
    ...optional.filter((_, index) => random.below(2 + 2 * index) === 0),
    ...ofOtlp.filter(() => random.below(2) === 0),
  ];
}

/** One shard's. Sources and habits last for a while, as in real logs, so that the index has blocks to skip and to count. */
export function randomBatches(random: SeededRandom, recordCount: number): NewBatch[] {
  const batches: NewBatch[] = [];
  let made = 0;
  while (made < recordCount) {
    const codec = random.pick(['none', 'zstd', 'labels', 'labels', 'labels', 'labels'] as const);
    const sources = times(random.between(1, 3), () => (random.below(8) === 0 ? [] : labelsOf(random)));
    const hasAttributes = random.below(3) === 0;
    const clock = random.pick(['steady', 'steady', 'steady', 'coarse', 'coarse', 'unordered', 'odd'] as const);
    const timestamp = (): bigint | undefined => {
      const ms = firstMs + Math.floor((spanMs * made) / recordCount);
      if (clock === 'coarse') return BigInt(ms - (ms % 120_000)) * 1_000_000n;
      if (clock === 'odd' && random.below(4) === 0) return random.pick([undefined, undefined, 0n, -5n, 2n ** 62n]);
      const lateMs = clock === 'unordered' ? random.below(spanMs / 4) : 0;
      return BigInt(ms - lateMs - (ms % 1000)) * 1_000_000n + BigInt(random.pick([0, 0, 1, -1, random.below(1e9)]));
    };
    const record = (): NewRecord => {
      made++;
      const [source, own] = [random.pick(sources), hasAttributes ? attributesOf(random) : []];
      const fields =
        codec === 'labels' ? { labels: source, attributes: own } : { labels: [], attributes: [...source, ...own] };
      return { value: lineOf(random), timestampNanos: timestamp(), ...fields };
    };
    for (const end = Math.min(made + random.between(20, 150), recordCount); made < end;) {
      batches.push({
        codec,
        records: times(Math.min(random.pick([1, 2, 5, 10, 10, 20, 20, 30, 30, 150]), end - made), record),
      });
    }
  }
  return batches;
}
