/** The second data set: 25,000 pods write a few lines of nested JSON each, of about 1 KB. */
import { SeededRandom } from '../../test/integration/support/random.js';
import type { Plan, Subjects } from '../fleet/fleet.js';

export interface NestedFields {
  readonly level: string;
  readonly trace: { readonly id: string };
  readonly user: { readonly id: number; readonly email: string; readonly tenant: string };
  readonly client: { readonly ip: string };
  readonly http: { readonly request: { readonly path: string }; readonly response: { readonly status: number } };
}

interface Stream {
  readonly stream: Readonly<Record<'namespace' | 'app' | 'pod' | 'node' | 'container', string>>;
  readonly values: readonly (readonly [nanos: string, line: string])[];
}

const podCount = 25_000;
const linesPerBurst = 4;
const resources = ['invoices', 'accounts', 'shipments', 'reviews', 'coupons', 'addresses'];
const successes = ['request served', 'served from the cache', 'request served after a retry'];
const failures = ['the upstream timed out', 'connection refused by the database', 'the payment was declined'];
const agents = [
  'Mozilla/5.0 (X11; Linux x86_64; rv:131.0) Gecko/20100101 Firefox/131.0',
  'Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/130.0.0.0 Safari/537.36',
  'Mozilla/5.0 (iPhone; CPU iPhone OS 18_0 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Mobile/15E148',
];
const syllables = ['an', 'bel', 'cor', 'da', 'el', 'fin', 'gor', 'ha', 'is', 'jo', 'ka', 'lu', 'mi', 'nor', 'os', 'pe'];

/** The same id gives the same name, and there are as many names as ids. */
const nameOf = (id: number): string => Array.from(id.toString(16), (digit) => syllables[parseInt(digit, 16)]).join('');

export class NestedLines {
  readonly subjects: Subjects;
  readonly #plan: Plan;
  readonly #random: SeededRandom;
  readonly #pods: readonly Stream['stream'][];

  constructor(plan: Plan) {
    this.#plan = plan;
    this.#random = new SeededRandom(plan.seed);
    this.#pods = Array.from({ length: podCount }, (_, index) => ({
      namespace: `team-${index % 50}`,
      app: `service-${index % 500}`,
      pod: `service-${index % 500}-${this.#hex(5)}`,
      node: `node-${this.#random.below(800)}`,
      container: 'main',
    }));
    this.subjects = { pod: this.#random.pick(this.#pods).pod, traceId: this.#hex(16) };
  }

  /** Yields the bodies of Loki pushes, each with the lines of many pods. */
  *pushes(): Generator<string> {
    const { lines, linesPerRequest, startMs, endMs } = this.#plan;
    for (let made = 0; made < lines;) {
      const streams: Stream[] = [];
      while (made < lines && streams.length * linesPerBurst < linesPerRequest) {
        const stream =
          this.#pods[made < podCount * linesPerBurst ? made / linesPerBurst : this.#random.below(podCount)];
        const values = Array.from({ length: Math.min(linesPerBurst, lines - made) }, () => {
          const timeMs = startMs + Math.floor((made / lines) * (endMs - startMs));
          const line = this.#line(stream as Stream['stream'], timeMs, made++ === lines >> 1);
          return [`${timeMs}${this.#random.between(100_000, 999_999)}`, line] as const;
        });
        streams.push({ stream: stream as Stream['stream'], values });
      }
      yield JSON.stringify({ streams });
    }
  }

  #line({ app, node }: Stream['stream'], timeMs: number, isTraced: boolean): string {
    const random = this.#random;
    const [isFailure, user, resource] = [random.below(40) === 0, random.below(60_000), random.pick(resources)];
    const failure = random.below(2000) === 0 ? 'Deadlock detected' : random.pick(failures);
    return JSON.stringify({
      time: new Date(timeMs).toISOString(),
      level: isFailure ? 'error' : 'info',
      msg: isFailure ? failure : random.pick(successes),
      trace: { id: isTraced ? this.subjects.traceId : this.#hex(16), span: this.#hex(8), sampled: user % 8 === 0 },
      service: { name: app, version: `2.${app.length}.1`, runtime: { name: 'node', version: '20.18.0' } },
      host: { name: node, zone: `europe-north-${node.length % 3}`, os: { type: 'linux', kernel: '6.8.0-45-generic' } },
      user: { id: user, email: `${nameOf(user)}@example.com`, tenant: `tenant-${user % 400}`, roles: ['reader'] },
      client: {
        ip: `10.${random.below(2)}.${random.below(80)}.${random.below(250)}`,
        port: random.between(32_768, 60_999),
        agent: random.pick(agents),
      },
      http: {
        request: {
          method: random.below(4) === 0 ? 'POST' : 'GET',
          path: `/api/v2/${resource}/${random.below(8000)}`,
          headers: {
            accept: 'application/json',
            'accept-encoding': 'gzip, br',
            referer: `https://example.com/${resource}`,
          },
        },
        response: {
          status: isFailure ? random.pick([500, 502, 504]) : random.pick([200, 200, 200, 201, 304, 404]),
          bytes: random.below(90_000),
          seconds: (random.below(100) * random.below(100)) / 10_000,
        },
      },
      db: { statement: `SELECT * FROM ${resource} WHERE tenant = $1 AND id = $2`, rows: random.below(50) },
    });
  }

  #hex(bytes: number): string {
    return this.#random.bytes(bytes).toString('hex');
  }
}
