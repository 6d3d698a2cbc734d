/** The pods of bench/fleet push over Loki's protocol, which is at least once. Their tallies give the right answers to queries. */
import { madeUpLogs } from '../../../bench/corpus/made-up.js';
import { check, type Answer } from '../../../bench/driver/answers.js';
import { addTo, Fleet, type Burst, type Tally } from '../../../bench/fleet/fleet.js';
import { questionsOf, type Question } from '../../../bench/fleet/questions.js';
import { paced, pushBodyOf } from '../../../bench/fleet/senders.js';
import type { SeededRandom } from '../../integration/support/random.js';
import { AuditedTopic } from '../audited-topic.js';
import type { Run, Workload } from '../run.js';
import type { Site } from '../site.js';

/** Event times, in whole steps. */
export interface Window {
  readonly startMs: number;
  readonly endMs: number;
  readonly stepMs: number;
}

interface Push {
  readonly timeMs: number;
  /** Of its first line. A request's lines are stored together, so this one counts for all. */
  readonly key: string;
  readonly traceId: string | undefined;
  readonly tally: Tally;
  isAcknowledged: boolean;
}

const connections = 32;
const linesPerRequest = 20;
const stepMs = 5000;

export class FleetSenders implements Workload {
  readonly name = 'pushes';
  readonly topic: AuditedTopic;
  readonly #run: Run;
  readonly #site: Site;
  readonly #fleet: Fleet;
  readonly #lines: number;
  /** Those that retention must still keep, oldest first. */
  readonly #pushes: Push[] = [];
  #sent = 0;

  private constructor(run: Run, site: Site, topic: AuditedTopic) {
    const { rate, lengthMs, seed, stretch } = run.plan;
    this.topic = topic;
    this.#run = run;
    this.#site = site;
    this.#lines = (rate * lengthMs) / stretch / 1000;
    const startMs = Date.now();
    const plan = { lines: this.#lines, linesPerRequest, seed, startMs, endMs: startMs + lengthMs };
    this.#fleet = new Fleet(plan, [...madeUpLogs(2_000_000, run.random())]);
  }

  static async create(run: Run, site: Site): Promise<FleetSenders> {
    const topic = await AuditedTopic.create(run, site, {
      name: 'fleet',
      shards: 3,
      delivery: 'at least once',
      retentionMs: run.plan.retentionMs,
      keyOf: ({ timestampNanos }) => String(timestampNanos),
    });
    return new FleetSenders(run, site, topic);
  }

  async work(): Promise<void> {
    const progress = { sent: new Map(), acknowledged: new Map() };
    const bursts = paced({
      fleet: this.#fleet,
      progress,
      linesPerSecond: this.#run.plan.rate / this.#run.plan.stretch,
    });
    const sendSome = async (): Promise<void> => {
      for await (const burst of bursts) {
        if (this.#run.isOver) return;
        await this.#push(burst);
      }
    };
    await Promise.all(Array.from({ length: connections }, sendSome));
  }

  async check(): Promise<string> {
    const text = `${this.#sent} of ${this.#lines} lines were sent in time`;
    // Levels say nothing under a load that sags.
    if (this.#run.plan.judgesLevels && this.#sent < 0.9 * this.#lines)
      this.#run.found('the cluster does not keep up', text);
    return text;
  }

  /**
   * Asks one of the dashboard's questions about a window in which every push is acknowledged, and holds the answer against the ledger.
   * Answers false if there is no such window, or if retention may have reached it meanwhile.
   */
  async verify(
    random: SeededRandom,
    choose: (questions: Question[]) => Question,
    ask: (question: Question, window: Window) => Promise<Answer>,
  ): Promise<boolean> {
    const window = this.#settledWindow(random);
    if (window === undefined) return false;
    const pushes = this.#pushes.filter(({ timeMs }) => timeMs >= window.startMs && timeMs < window.endMs);
    const traced = pushes.find(({ traceId }) => traceId !== undefined);
    const scope = {
      ...window,
      pod: this.#fleet.subjects.pod,
      traceId: traced?.traceId ?? 'no such trace',
      isFromAgents: false,
    };
    const question = choose(questionsOf(scope));
    const expected = async (): Promise<Answer> => {
      await this.topic.caughtUp();
      const total: Tally = new Map();
      for (const { key, tally } of pushes)
        for (let copy = this.topic.ledger.copiesOf(key); copy > 0; copy--) addTo(total, tally);
      total.set('trace', traced ? this.topic.ledger.copiesOf(traced.key) : 0);
      return question.expected(total);
    };
    // The two differ only if a request that was given up is stored just now.
    const [least, answer, most] = [await expected(), await ask(question, window), await expected()];
    if (this.topic.mayHaveExpired(window.startMs)) return false;
    try {
      check(question, answer, least, most);
    } catch (error) {
      this.#run.found('a wrong answer', `${String(error)}, for ${JSON.stringify(window)} at ${Date.now()}`);
    }
    return true;
  }

  #settledWindow(random: SeededRandom): Window | undefined {
    const openMs = (this.#pushes.find(({ isAcknowledged }) => !isAcknowledged) ?? this.#pushes.at(-1))?.timeMs ?? 0;
    const oldestMs = Math.max(this.#pushes[0]?.timeMs ?? Infinity, Date.now() - 0.8 * this.topic.retentionMs);
    const [first, last] = [Math.ceil(oldestMs / stepMs), Math.floor(openMs / stepMs)];
    if (first >= last) return undefined;
    const start = random.between(first, last - 1);
    return { startMs: start * stepMs, endMs: random.between(start + 1, last) * stepMs, stepMs };
  }

  async #push(burst: Burst): Promise<void> {
    const { ledger } = this.topic;
    const timeMs = Date.now();
    // The nanoseconds make each line's time its key, and keep it off the edges of a window.
    const entries = burst.entries.map(([, line]) => [`${timeMs}${100_000 + (this.#sent++ % 900_000)}`, line] as const);
    for (const [key, line] of entries) ledger.sent(key, line);
    const [key, line] = entries[0]!;
    const push = {
      timeMs,
      key,
      traceId: /"trace_id":"(\w{32})"/.exec(line)?.[1],
      tally: burst.tally,
      isAcknowledged: false,
    };
    this.#pushes.push(push);
    while (this.topic.mayHaveExpired(this.#pushes[0]!.timeMs)) this.#pushes.shift();
    await this.#run.persist('pushes', () => this.#site.loki('sender', 'push', pushBodyOf({ ...burst, entries })));
    for (const [each] of entries) ledger.acknowledged(each);
    push.isAcknowledged = true;
    this.#run.count('lines pushed', entries.length);
  }
}
