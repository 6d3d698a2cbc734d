/** The workload: 400 pods of 20 applications, each of which writes a few lines at a time. */
import { SeededRandom } from '../../test/integration/support/random.js';
import type { Piece } from '../corpus/made-up.js';

export interface Plan {
  readonly lines: number;
  readonly linesPerRequest: number;
  readonly seed: number;
  /** The lines' times are spread evenly between these two, which are multiples of `stepMs`. */
  readonly startMs: number;
  readonly endMs: number;
}

export interface Pod {
  readonly labels: Readonly<Record<'namespace' | 'app' | 'pod' | 'node', string>>;
  /** The lines that it repeats. A pod without them writes JSON. */
  readonly sample: readonly string[] | undefined;
}

/** What the questions look for. */
export interface Subjects {
  readonly pod: string;
  readonly traceId: string;
}

/** Counts by name, such as `lines` or `app cart`. */
export type Tally = Map<string, number>;

/** What one pod sends at once. */
export interface Burst {
  readonly pod: Pod;
  /** The time in nanoseconds, and the line. */
  readonly entries: readonly (readonly [string, string])[];
  readonly tally: Tally;
}

export const stepMs = 300_000;
export const user = 'u4711';
export const word = 'INFO';
export const substring = 'rror';

const podCount = 400;
const nodeCount = 30;
const textApplications = 16;
const jsonApplications = ['cart', 'checkout', 'gateway', 'search'];
const resources = ['items', 'orders', 'users', 'carts', 'prices'];
const actions = ['list', 'get', 'update', 'search'];
const goodStatuses = [200, 200, 200, 200, 201, 304, 404];
const badStatuses = [500, 502, 503];

function count(tally: Tally, name: string, by = 1): void {
  tally.set(name, (tally.get(name) ?? 0) + by);
}

export function addTo(total: Tally, part: Tally): void {
  for (const [name, by] of part) count(total, name, by);
}

/** Lines of JSON are left out, because VictoriaLogs takes them apart and would not find a substring in them. */
function samplesOf(pieces: readonly Piece[]): [service: string, lines: string[]][] {
  const services = [...new Set(pieces.map(({ service }) => service))];
  const linesOf = (name: string): string[] =>
    pieces
      .filter(({ service }) => service === name)
      .flatMap(({ bytes }) => bytes.toString().split(/[\r\n]+/))
      .filter((line) => /^\s*[^\s{]/.test(line));
  return services
    .map((service): [string, string[]] => [service.toLowerCase(), linesOf(service)])
    .filter(([, lines]) => lines.length > 0);
}

export class Fleet {
  readonly pods: readonly Pod[];
  readonly subjects: Subjects;
  readonly #plan: Plan;
  readonly #random: SeededRandom;
  readonly #positions = new Map<Pod, number>();
  #isTracePlaced = false;

  constructor(plan: Plan, pieces: readonly Piece[]) {
    this.#plan = plan;
    this.#random = new SeededRandom(plan.seed);
    const samples = samplesOf(pieces);
    if (samples.length === 0) throw new Error('the logs have no lines of plain text');
    const applications = [
      ...Array.from({ length: textApplications }, (_, index) => {
        const [service, sample] = samples[index % samples.length] as [string, string[]];
        return { app: index < samples.length ? service : `${service}-${index}`, namespace: 'infra', sample };
      }),
      ...jsonApplications.map((app) => ({ app, namespace: 'shop', sample: undefined })),
    ];
    this.pods = Array.from({ length: podCount / applications.length }).flatMap(() =>
      applications.map(({ app, namespace, sample }) => ({
        labels: { namespace, app, pod: `${app}-${this.#hex(1)}`, node: `node-${this.#random.below(nodeCount)}` },
        sample,
      })),
    );
    // The word should be in some of the pod's lines, and not in all.
    const oddness = ({ sample = [''] }: Pod): number =>
      Math.abs(sample.filter((line) => line.includes(word)).length / sample.length - 0.5);
    const watched = this.pods.slice(0, textApplications).reduce((a, b) => (oddness(b) < oddness(a) ? b : a));
    this.subjects = { pod: watched.labels.pod, traceId: this.#hex(4) };
  }

  /** Yields all lines of the plan, in the order of their times. */
  *bursts(): Generator<Burst> {
    const { lines, linesPerRequest, startMs, endMs } = this.#plan;
    for (let made = 0; made < lines;) {
      const pod = this.#random.pick(this.pods);
      const tally: Tally = new Map();
      const entries: [string, string][] = [];
      for (; made < lines && entries.length < linesPerRequest; made += 1) {
        const timeMs = startMs + Math.floor((made / lines) * (endMs - startMs));
        const line = pod.sample ? this.#text(pod, pod.sample, tally) : this.#json(pod, timeMs, made, tally);
        // No time is exactly on the edge of a step, to which the two systems would count it differently.
        entries.push([`${timeMs}${this.#random.between(100_000, 999_999)}`, line]);
        count(tally, 'bytes', Buffer.byteLength(line) + 1);
        if (timeMs >= endMs - stepMs) count(tally, 'recent');
      }
      count(tally, 'lines', entries.length);
      count(tally, `app ${pod.labels.app}`, entries.length);
      if (pod.labels.pod === this.subjects.pod) count(tally, 'of the pod', entries.length);
      yield { pod, entries, tally };
    }
  }

  /** The ends of long numbers vary, since exact copies would compress and index too well. */
  #text(pod: Pod, sample: readonly string[], tally: Tally): string {
    const position = this.#positions.get(pod) ?? this.#random.below(sample.length);
    this.#positions.set(pod, (position + 1) % sample.length);
    const line = (sample[position] as string).replaceAll(/(?<=\d\d)\d{3}(?!\d)/g, () =>
      String(this.#random.between(100, 999)),
    );
    if (line.includes(substring)) count(tally, 'substring');
    if (pod.labels.pod === this.subjects.pod && line.includes(word)) count(tally, 'word');
    return line;
  }

  #json({ labels }: Pod, timeMs: number, number: number, tally: Tally): string {
    const random = this.#random;
    const isFailure = random.below(50) === 0;
    const isTraced = !this.#isTracePlaced && number >= this.#plan.lines / 2;
    this.#isTracePlaced ||= isTraced;
    const route = `/api/v1/${random.pick(resources)}/${random.pick(actions)}`;
    const durationMs = random.below(40) * random.below(40);
    if (isFailure) count(tally, `failed ${route}`);
    if (isTraced) count(tally, 'trace');
    count(tally, `duration ${labels.app} ${durationMs}`);
    const fields = {
      ts: new Date(timeMs).toISOString(),
      level: isFailure ? 'error' : 'info',
      msg: 'request completed',
      method: random.below(3) === 0 ? 'POST' : 'GET',
      route,
      status: random.pick(isFailure ? badStatuses : goodStatuses),
      duration_ms: durationMs,
      bytes: random.below(60_000),
      user: `u${random.below(50_000)}`,
      trace_id: isTraced ? this.subjects.traceId : this.#hex(4),
    };
    if (fields.user === user) count(tally, 'user');
    return JSON.stringify(fields);
  }

  #hex(words: number): string {
    return this.#random.bytes(4 * words).toString('hex');
  }
}
