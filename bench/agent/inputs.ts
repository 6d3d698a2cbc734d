/** What the agents read, and how each is told to parse it. */
import { readText } from '../corpus/corpus.js';

export interface Input {
  /** The text of one record, without its last line feed. */
  record(number: number): string;
  readonly megabytes: number;
  /** Settings of Logboom's pipeline, and of the Collector's `file_log` receiver. */
  readonly pipeline: object;
  readonly receiver: object;
  /** Attributes that both must give every record. */
  readonly attributes: readonly string[];
}

const text = readText();
export const textSource: string = text.source;
const lines = text.bytes
  .toString()
  .split(/\r?\n/)
  .filter((line) => line !== '');

const at = (list: readonly string[], number: number): string => list[number % list.length] as string;
/** Spreads consecutive numbers. */
const mixed = (number: number): number => Math.imul(number + 1, 0x9e37_79b1) >>> 8;
const dateOf = (number: number): Date => new Date(Date.UTC(2025, 0, 1) + number);

const frames = ['orders.OrderService.place', 'http.Dispatcher.handle', 'db.Pool.acquire', 'util.Retry.call'];

/** One record in five has a stack trace of twelve lines. */
function javaRecord(number: number): string {
  const first = `${dateOf(number).toISOString()} ${at(lines, number)}`;
  if (number % 5 !== 0) return first;
  const trace = Array.from(
    { length: 11 },
    (_, depth) => `\tat com.example.${at(frames, mixed(number + depth))}(Main.java:${mixed(number + depth) % 900})`,
  );
  return [first, `java.lang.IllegalStateException: order ${mixed(number)} is closed`, ...trace].join('\n');
}

const userAgents = [
  'Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/126.0.0.0 Safari/537.36',
  'Mozilla/5.0 (Macintosh; Intel Mac OS X 14.5; rv:127.0) Gecko/20100101 Firefox/127.0',
  'curl/8.5.0',
];

function nginxRecord(number: number): string {
  const some = mixed(number);
  const time = `01/Jan/2025:${dateOf(number).toISOString().slice(11, 19)} +0000`;
  const request = `${at(['GET', 'GET', 'GET', 'POST'], some)} /shop/items/${some % 50_000}?page=${some % 7} HTTP/1.1`;
  const status = at(['200', '200', '200', '304', '404'], some);
  const client = `10.${some % 4}.${(some >> 4) % 256}.${(some >> 12) % 256}`;
  return `${client} - - [${time}] "${request}" ${status} ${some % 90_000} "https://example.com/shop" "${at(userAgents, some)}"`;
}

const start = String.raw`^\d{4}-\d{2}-\d{2}T`;
const combined =
  String.raw`^(?P<remote_addr>\S+) - (?P<remote_user>\S+) \[(?P<time_local>[^\]]+)\] "(?P<request>[^"]*)" ` +
  String.raw`(?P<status>\d+) (?P<body_bytes_sent>\d+) "(?P<http_referer>[^"]*)" "(?P<http_user_agent>[^"]*)"$`;

export const inputs = {
  lines: {
    record: (number) => `${number} ${at(lines, number)}`,
    megabytes: 500,
    pipeline: {},
    receiver: {},
    attributes: [],
  },
  multiline: {
    record: javaRecord,
    megabytes: 200,
    pipeline: { multiline: { start, timeout: '500ms' } },
    receiver: { multiline: { line_start_pattern: start } },
    attributes: [],
  },
  nginx: {
    record: nginxRecord,
    megabytes: 150,
    pipeline: { parser: 'nginx', time: 'time_local' },
    receiver: {
      operators: [
        {
          type: 'regex_parser',
          regex: combined,
          timestamp: { parse_from: 'attributes.time_local', layout: '%d/%b/%Y:%H:%M:%S %z' },
        },
      ],
    },
    attributes: ['remote_addr', 'request', 'status', 'http_user_agent'],
  },
} satisfies Record<string, Input>;

export interface Chunk {
  readonly bytes: Buffer;
  readonly records: number;
}

/** So many pieces of about 1 MB, each of whole records. */
export function* chunksOf(input: Input, count: number): Generator<Chunk> {
  for (let [made, number] = [0, 1]; made < count; made += 1) {
    const records: string[] = [];
    for (let length = 0; length < 1e6; number += 1) {
      const record = `${input.record(number)}\n`;
      records.push(record);
      length += record.length;
    }
    yield { bytes: Buffer.from(records.join('')), records: records.length };
  }
}
