/** Reads the text of samples from their positions. A cached text counts only while its shard vouches for the record. */
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { shardName } from '../../../lib/base/shards.js';
import { templateLabelNames } from '../common/labels.js';
import type { LabelSet } from '../common/ports.js';
import type { RuleMatches, ShardState } from '../common/queries.js';
import type { SamplePosition, StoredAlert } from '../state/entries.js';
import type { Rule } from '../state/rule.js';
import type { EngineParts } from './parts.js';

/** The samples of one alert. */
interface Wanted {
  readonly rule: Rule;
  readonly leaf: number;
  readonly samples: readonly SamplePosition[];
  readonly withLines: boolean;
  /** The labels of the first sample that still exists are enough. */
  readonly withLabels: boolean;
}

/** The epoch and the last erasure are those of the shard before the text was read. */
interface CachedText extends Pick<ShardState, 'epoch' | 'erasedLsn'> {
  readonly rule: Rule;
  readonly readMs: number;
  /** This is undefined if the record is gone. */
  readonly line: string | undefined;
  /** A scan returns the labels of only the first sample. */
  readonly labels: LabelSet | undefined;
}

type TextOf = (rule: Rule, sample: SamplePosition) => CachedText | undefined;

const cacheMs = { used: 10 * 60_000, unused: 10_000 };
const atOnce = 4;
const shardsAtOnce = 32;

export const streamOf = ({ topic, shard }: SamplePosition): string => shardName(topic, shard);

const keyOf = (ruleId: number, { topic, shard, seq, timeUnixMs }: SamplePosition): string =>
  `${ruleId}/${shard}/${seq}/${timeUnixMs}/${topic}`;

export class SampleTexts {
  readonly #parts: EngineParts;
  readonly #texts = new Map<string, CachedText>();

  constructor(parts: EngineParts) {
    this.#parts = parts;
  }

  /** Caches what a scan has read. It is of use only in a shard that has had no erasure. */
  remember(rule: Rule, { samples, labels }: RuleMatches, epoch: number): void {
    const readMs = this.#parts.environment.clock.monotonicMs();
    for (const [index, sample] of samples.entries()) {
      const text = { line: sample.line, labels: index === 0 ? labels : undefined };
      this.#texts.set(keyOf(rule.id, sample), { ...text, rule, readMs, epoch, erasedLsn: 0 });
    }
  }

  /** Evicts the texts that have expired, or that no alert refers to. */
  prune(alerts: Iterable<StoredAlert>): void {
    const nowMs = this.#parts.environment.clock.monotonicMs();
    const used = new Set([...alerts].flatMap(({ ruleId, samples = [] }) => samples.map((each) => keyOf(ruleId, each))));
    for (const [key, { readMs }] of this.#texts) {
      if (nowMs - readMs > (used.has(key) ? cacheMs.used : cacheMs.unused)) this.#texts.delete(key);
    }
  }

  /** Returns the texts that could be read in time. A shard that does not respond has none. */
  async read(all: readonly Wanted[], limit: { readonly ms: number; readonly signal: AbortSignal }): Promise<TextOf> {
    const { queries, environment } = this.#parts;
    const wanted = all.filter(({ withLines, withLabels }) => withLines || withLabels);
    const states = new Map<string, ShardState | undefined>();
    const textOf: TextOf = (rule, sample) => {
      const text = this.#texts.get(keyOf(rule.id, sample));
      const state = states.get(streamOf(sample));
      if (text?.rule !== rule || state === undefined || sample.seq < state.firstSeq) return undefined;
      return text.epoch === state.epoch && text.erasedLsn === state.erasedLsn ? text : undefined;
    };
    const load = async ({ rule, leaf }: Wanted, sample: SamplePosition, signal: AbortSignal): Promise<void> => {
      const expr = rule.plan.leaves[leaf]?.query;
      const state = states.get(streamOf(sample));
      if (expr === undefined || state === undefined || sample.seq < state.firstSeq) return;
      const query = { expr, wanted: [rule.labels, rule.annotations].flatMap(templateLabelNames) };
      const { line, labels } = (await queries.read(query, sample, signal)) ?? {};
      const { epoch, erasedLsn } = state;
      const readMs = environment.clock.monotonicMs();
      this.#texts.set(keyOf(rule.id, sample), { line, labels, rule, readMs, epoch, erasedLsn });
    };
    await ifInTime(environment.clock, limit, async (signal) => {
      const streams = [...new Set(wanted.flatMap(({ samples }) => samples.map(streamOf)))];
      await inParallel(streams, { width: shardsAtOnce, signal }, async (stream) => {
        states.set(stream, await queries.shardState(stream, signal).catch(() => undefined));
      });
      await inParallel(wanted, { width: atOnce, signal }, async (each) => {
        let lacksLabels = each.withLabels;
        for (const sample of each.samples) {
          const text = textOf(each.rule, sample);
          const isMissing =
            text === undefined
              ? each.withLines || lacksLabels
              : lacksLabels && text.line !== undefined && text.labels === undefined;
          if (isMissing) await load(each, sample, signal).catch(() => undefined);
          lacksLabels &&= textOf(each.rule, sample)?.labels === undefined;
        }
      });
    });
    return textOf;
  }
}
