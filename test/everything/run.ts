/** What the workloads of a run share: its clock, its end, and what has been done and found. */
import { setMaxListeners } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { isLogboomError } from '../../src/client/index.js';
import { SeededRandom } from '../integration/support/random.js';
import type { Plan } from './plan.js';

export interface Workload {
  readonly name: string;
  /** Resolves soon after the run's end, when nothing that it has begun is open. */
  work(): Promise<void>;
  /** Is called when all work is over, all nodes are up and the ledgers are complete. Answers a line for the report. */
  check?(): Promise<string>;
}

/** Two of three nodes are always up, so nothing may fail for this long. */
export const stallMs = 120_000;
const unexpectedMax = 40;
const examplesMax = 5;

/** What a killed node or an election may cause. */
function isPassing(error: unknown): boolean {
  if (isLogboomError(error)) return error.retryable || error.reason === 'DEADLINE_EXCEEDED';
  const { code = '', message } = error as NodeJS.ErrnoException;
  return (
    ['UNREACHABLE', 'CONNECTION_LOST', 'OUTCOME_UNKNOWN'].includes(code) ||
    ['ECONNREFUSED', 'ECONNRESET', 'EPIPE', 'ERR_STREAM_PREMATURE_CLOSE', 'ABORT_ERR'].includes(code) ||
    /^(429|503|504): /.test(message)
  );
}

export class Run {
  readonly plan: Plan;
  /** How often each step has succeeded. */
  readonly done = new Map<string, number>();
  /** How often each was tried again, and the last cause. */
  readonly retried = new Map<string, { count: number; cause: string }>();
  isErasing = false;
  readonly #findings = new Map<string, { count: number; readonly examples: string[] }>();
  /** When each was last done. */
  readonly #doneAtMs = new Map<string, number>();
  readonly #ending = new AbortController();
  #startMs = Date.now();
  #randoms = 0;

  constructor(plan: Plan) {
    this.plan = plan;
    setMaxListeners(0, this.#ending.signal);
  }

  get elapsedMs(): number {
    return Date.now() - this.#startMs;
  }

  get isOver(): boolean {
    return this.#ending.signal.aborted;
  }

  /** Each kind, with its first examples. */
  get findings(): string[] {
    return [...this.#findings].map(([kind, { count, examples }]) => [`${kind} (${count})`, ...examples].join('\n    '));
  }

  begin(): void {
    this.#startMs = Date.now();
  }

  end(): void {
    this.#ending.abort();
  }

  /** Each workload has numbers of its own, so that their turns do not change what the others draw. */
  random(): SeededRandom {
    return new SeededRandom(this.plan.seed + 7919 * this.#randoms++);
  }

  say(text: string): void {
    process.stdout.write(`${this.#clock} ${text}\n`);
  }

  found(kind: string, detail: string): void {
    const finding = this.#findings.get(kind) ?? { count: 0, examples: [] };
    this.#findings.set(kind, finding);
    if (++finding.count > examplesMax) return;
    finding.examples.push(`${this.#clock} ${detail.slice(0, 1500)}`);
    this.say(`FOUND ${kind}: ${detail.slice(0, 300)}`);
  }

  /** Answers false if the run ends before. */
  pause(ms: number): Promise<boolean> {
    return delay(Math.max(0, ms), true, { signal: this.#ending.signal }).catch(() => false);
  }

  /** Pauses between two pieces of work, and so for longer in a stretched run. */
  rest(ms: number): Promise<boolean> {
    return this.pause(ms * this.plan.stretch);
  }

  /** Tries until it succeeds. A failure that no kill explains is a finding. @throws if it keeps failing */
  async persist<Answer>(name: string, attempt: () => Promise<Answer>): Promise<Answer> {
    const sinceMs = Date.now();
    for (let unexpected = 0; ; await delay(250)) {
      try {
        return await attempt();
      } catch (error) {
        const cause = isLogboomError(error) ? `${error.reason}: ${error.message}` : String(error);
        this.retried.set(name, { count: (this.retried.get(name)?.count ?? 0) + 1, cause });
        if (!isPassing(error)) {
          this.found(`${name}: an unexpected error`, cause);
          unexpected += 1;
        }
        if (unexpected >= unexpectedMax || Date.now() - sinceMs > stallMs)
          throw new Error(`${name}: given up after ${Date.now() - sinceMs} ms: ${cause}`, { cause: error });
      }
    }
  }

  /** Takes the step until the run ends. It answers whether it had something to do; one that ceases to is a finding. */
  async repeat(name: string, pauseMs: number, step: () => Promise<boolean>): Promise<void> {
    while (await this.rest(pauseMs)) if (await this.persist(name, step)) this.count(name);
    this.requireLately(name);
  }

  count(name: string, by = 1): void {
    this.done.set(name, (this.done.get(name) ?? 0) + by);
    if (by > 0) this.#doneAtMs.set(name, this.elapsedMs);
  }

  /** Levels prove nothing about work that has ceased. */
  requireLately(name: string): void {
    const atMs = this.#doneAtMs.get(name) ?? -Infinity;
    if (atMs < (2 / 3) * Math.min(this.elapsedMs, this.plan.lengthMs))
      this.found('not exercised in the last third', name);
  }

  get #clock(): string {
    const seconds = Math.floor(this.elapsedMs / 1000);
    return `[${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}]`;
  }
}
