/** Warns of records that reach a topic with masks in a way that the rules do not cover. The shard's leader notices them. */
import { LogRate } from '../../lib/base/log-rate.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { Counter } from '../../lib/base/ports/metrics.js';
import { finding, type Finding } from '../../server/api/index.js';

const rememberedMs = 3_600_000;
const rememberedMax = 100;
const shownMax = 10;

export class Bypasses {
  readonly #environment: Environment;
  readonly #records: Counter;
  readonly #logRate = new LogRate(60_000);
  /** The time of each topic's last such write, oldest first. */
  readonly #lastMs = new Map<string, number>();

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#records = environment.metrics.counter(
      'logboom_ingest_unmasked_records_total',
      'Records that bypassed the masks of their topic, by way (kafka, producer or grpc).',
    );
  }

  note(topic: string, way: string, records: number): void {
    const nowMs = this.#environment.clock.monotonicMs();
    this.#records.add(records, { way });
    this.#lastMs.delete(topic);
    this.#lastMs.set(topic, nowMs);
    if (this.#lastMs.size > rememberedMax) this.#lastMs.delete(this.#lastMs.keys().next().value as string);
    const heldBack = this.#logRate.take(nowMs);
    if (heldBack !== undefined)
      this.#environment.logger.warn('records bypassed the masks of their topic', { topic, way, records, heldBack });
  }

  get topics(): string[] {
    const sinceMs = this.#environment.clock.monotonicMs() - rememberedMs;
    return [...this.#lastMs].filter(([, lastMs]) => lastMs > sinceMs).map(([topic]) => topic);
  }
}

export function bypassFindings(topics: readonly string[]): Finding[] {
  const all = [...new Set(topics)].sort();
  if (all.length === 0) return [];
  const shown = all.slice(0, shownMax).join(', ') + (all.length > shownMax ? ' and others' : '');
  return [
    finding({
      code: 'MASKS_BYPASSED',
      severity: 'note',
      what: `In the last hour an agent, a producer, Kafka or gRPC wrote to ${shown}. The masks of ingest rules do not apply to those records.`,
      action: 'Add `allWriters: true` to the rule sets that have those masks: see docs/send/ingest-rules.md.',
      details: { topics: all.join(',') },
    }),
  ];
}
