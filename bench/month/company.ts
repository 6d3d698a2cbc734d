/** A month of a small company's logs: 30 applications of eight pods write five formats, and are deployed every two days. */
import { SeededRandom } from '../../test/integration/support/random.js';
import type { Piece } from '../corpus/made-up.js';

export const dayMs = 86_400_000;
export const monthDays = 30;

export interface Plan {
  readonly bytes: number;
  readonly seed: number;
  readonly endMs: number;
}

/** Values that occur in the lines. */
export type Subjects = Record<'address' | 'sku' | 'user' | 'request' | 'job' | 'order' | 'mail' | 'pod', string>;

const namespaces = ['edge', 'shop', 'jobs', 'billing', 'infra'] as const;
const applications = 30;
const podsEach = 8;
const streamsPerPush = 40;
const linesPerStream = 50;

const methods = ['GET', 'GET', 'POST'];
const routes = ['items', 'orders', 'users', 'carts', 'prices'].flatMap((resource) =>
  ['list', 'get', 'update', 'search'].map((verb) => `/api/${resource}/${verb}`),
);
const browsers = [
  'Mozilla/5.0 (Macintosh; Intel Mac OS X 14.7; rv:132.0) Gecko/20100101 Firefox/132.0',
  'Mozilla/5.0 (Linux; Android 15) AppleWebKit/537.36 Chrome/131.0.0.0 Safari/537.36',
  'curl/8.10.1',
];
const stackTrace = ['Gateway', 'Card', 'Ledger', 'Invoice', 'Checkout', 'Worker']
  .flatMap((name, depth) =>
    ['submit', 'retry'].map(
      (method) => `\n\tat org.example.billing.${name}.${method}(${name}.java:${57 + 31 * depth})`,
    ),
  )
  .join('');
/** A table is several times as fast as `toString(16)`, and the servers need the cores. */
const hexWords = Array.from({ length: 2 ** 16 }, (_, word) => word.toString(16).padStart(4, '0'));

export class Company {
  bytes = 0;
  lines = 0;
  readonly #latest: Subjects = { address: '', sku: '', user: '', request: '', job: '', order: '', mail: '', pod: '' };
  /** They are taken from the middle of the month, so that no search finds them at once. */
  subjects: Subjects = this.#latest;
  readonly #plan: Plan;
  readonly #random: SeededRandom;
  readonly #systemLogs: readonly (readonly string[])[];

  constructor(plan: Plan, pieces: readonly Piece[]) {
    this.#plan = plan;
    this.#random = new SeededRandom(plan.seed);
    // VictoriaLogs would take a line of JSON apart, and then no longer find its text.
    const textLinesOf = ({ bytes }: Piece): string[] => bytes.toString().match(/^[^{\r\n].*/gm) ?? [];
    this.#systemLogs = [...new Set(pieces.map(({ service }) => service))]
      .map((name) => pieces.filter(({ service }) => service === name).flatMap(textLinesOf))
      .filter((lines) => lines.length > 0);
  }

  /** Yields the bodies of Loki's pushes, oldest first. */
  *pushes(): Generator<string> {
    while (this.bytes < this.#plan.bytes) {
      const isFirstHalf = this.bytes < this.#plan.bytes / 2;
      const streams = Array.from({ length: streamsPerPush }, () => this.#stream());
      if (isFirstHalf) this.subjects = { ...this.#latest };
      yield JSON.stringify({ streams });
    }
  }

  #stream(): object {
    const application = this.#random.below(applications);
    const replica = this.#random.below(podsEach);
    // The margins keep every line off the ends of the range, which the two servers treat differently.
    const elapsedMs = 1 + Math.floor(Math.min(1, this.bytes / this.#plan.bytes) * (monthDays * dayMs - 60_000));
    const startMs = this.#plan.endMs - monthDays * dayMs + elapsedMs;
    const deployment = Math.floor(elapsedMs / (2 * dayMs) + application / applications);
    const namespace = namespaces[application % namespaces.length] as (typeof namespaces)[number];
    const app = `${namespace}-${application}`;
    const pod = this.#note('pod', `${app}-${hexWords[4001 * deployment + application]}-${replica}`);
    const node = `node-${(application + deployment + 7 * replica) % applications}`;

    const systemLog = this.#systemLogs[application % this.#systemLogs.length] ?? [];
    const firstLine = this.#random.below(systemLog.length);
    const write = {
      edge: (time: string) => this.#accessLine(time),
      shop: (time: string) => this.#jsonLine(time),
      jobs: (time: string) => this.#logfmtLine(time),
      billing: (time: string) => this.#javaLine(time),
      infra: (_: string, index: number) => systemLog[(firstLine + index) % systemLog.length] as string,
    }[namespace];
    const second = new Date(startMs).toISOString().slice(0, 19);
    const values = Array.from({ length: linesPerStream }, (_, index) => {
      const line = write(`${second}.${100 + 18 * index + this.#random.below(18)}Z`, index);
      this.bytes += line.length + 1;
      return [`${startMs + index}${this.#random.between(100_000, 999_999)}`, line];
    });
    this.lines += linesPerStream;
    return { stream: { cluster: 'prod', namespace, app, pod, node }, values };
  }

  #accessLine(time: string): string {
    const random = this.#random;
    const visitor = random.below(300_000);
    const octets = [100 + (visitor % 101), visitor % 239, visitor % 233, 100 + (visitor % 151)];
    const address = this.#note('address', octets.join('.'));
    const sku = this.#note('sku', `K${random.between(100_000, 999_999)}`);
    const request = `${random.pick(methods)} ${random.pick(routes)}?sku=${sku} HTTP/1.1`;
    return `${address} - - [${time}] "${request}" ${this.#status()} ${random.below(60_000)} "-" "${random.pick(browsers)}"`;
  }

  #jsonLine(time: string): string {
    const random = this.#random;
    const status = this.#status();
    return JSON.stringify({
      time,
      level: status < 500 ? 'info' : 'error',
      msg: status < 500 ? 'request completed' : 'upstream timed out',
      http: { method: random.pick(methods), route: random.pick(routes), status },
      took_ms: random.below(40) * random.below(40),
      user: this.#note('user', `u${random.between(100_000, 499_999)}`),
      request_id: this.#note('request', [2, 1, 1, 1, 3].map((words) => this.#hex(words)).join('-')),
    });
  }

  #logfmtLine(time: string): string {
    const random = this.#random;
    const level = random.below(50) === 0 ? 'warn' : 'info';
    const message = random.pick(['job started', 'job finished', 'lease renewed']);
    const job = `queue=${random.pick(['mail', 'images', 'reports'])} job=${this.#note('job', this.#hex(3))}`;
    return `time=${time} level=${level} msg="${message}" ${job} attempt=${random.between(1, 3)} took=${random.below(900)}ms`;
  }

  #javaLine(time: string): string {
    const random = this.#random;
    const origin = `[worker-${random.below(16)}] org.example.billing`;
    if (random.below(300) === 0) {
      const cause = random.below(2000) === 0 ? 'OutOfMemoryError' : 'IllegalStateException';
      return `${time} ERROR ${origin}.Payments - payment refused\njava.lang.${cause}${stackTrace}`;
    }
    const order = this.#note('order', String(random.between(10_000_000, 18_999_999)));
    const mail = this.#note('mail', `c${random.between(100_000, 499_999)}@example.org`);
    return `${time} INFO ${origin}.Orders - ${random.pick(['accepted', 'charged', 'shipped'])} order ${order} for ${mail}`;
  }

  #status(): number {
    const draw = this.#random.below(200);
    if (draw === 0) return this.#random.pick([500, 502, 503]);
    return draw < 125 ? 200 : this.#random.pick([201, 304, 404]);
  }

  #hex(words: number): string {
    let text = '';
    for (let word = 0; word < words; word += 1) text += this.#random.pick(hexWords);
    return text;
  }

  #note(subject: keyof Subjects, value: string): string {
    this.#latest[subject] = value;
    return value;
  }
}
