/**
 * Has a shard's leader mask the batches that no listener has masked, for the rule sets with `allWriters`.
 * docs/decisions/0060-ingest-rules.md says why the leader does this, and how it recognizes a retry.
 */
import type { StreamsLimits, VerifiedBatch } from '../../core/streams/index.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { isSystemStream, topicOfStream } from '../../lib/base/shards.js';
import type { BatchContent, DirectRules, MaskedBatch } from '../../server/api/for-protocols.js';
import { systemTopics } from '../../lib/base/system-topics.js';
import type { RuleReport } from '../ingest/rules.js';
import { appliesTo, type MaskSet } from './rule-set.js';

export interface MaskJob {
  readonly batch: VerifiedBatch;
  /** This JSON has the sets that cover the batch's topic. */
  readonly sets: string;
  readonly limits: StreamsLimits;
}

export interface MaskOutcome {
  /** This is undefined if the masks have changed nothing. */
  readonly batch: VerifiedBatch | undefined;
  readonly counts: RuleReport['counts'];
}

/** The caller gives up the job's payload. */
export type MaskInWorker = (job: MaskJob) => Promise<MaskOutcome>;

/** Each node keeps this copy of the sets with `allWriters`. */
export interface MaskSource {
  /** This is undefined until the node knows them. Nothing may be appended until then. */
  readonly maskSets: readonly MaskSet[] | undefined;
  /** @throws LogboomError INGEST_RULES_UNAVAILABLE */
  loadMaskSets(): Promise<readonly MaskSet[]>;
  /** Returns the newest version of the sets, and those before it. */
  maskVersions(): Promise<readonly (readonly MaskSet[])[]>;
  /** Whether a set without `allWriters` has masks for the topic. */
  hasOtherMasks(topic: string): boolean;
  count(counts: RuleReport['counts']): void;
  noteDirectAppend: DirectRules['noteStored'];
}

export class AllWriters implements DirectRules {
  readonly #source: MaskSource;
  readonly #maskInWorker: MaskInWorker;

  constructor(source: MaskSource, maskInWorker: MaskInWorker) {
    this.#source = source;
    this.#maskInWorker = maskInWorker;
  }

  mayHaveMasks(stream: string): boolean {
    const source = this.#source;
    const topic = topicOfStream(stream);
    return (source.maskSets?.some((set) => appliesTo(set, topic)) ?? true) || source.hasOtherMasks(topic);
  }

  async isMasked(stream: string): Promise<boolean> {
    if (isNeverCovered(stream)) return false;
    try {
      return textOf(this.#source.maskSets ?? (await this.#source.loadMaskSets()), stream) !== undefined;
    } catch (error) {
      if (isLogboomError(error, 'INGEST_RULES_UNAVAILABLE')) return true;
      throw error;
    }
  }

  mask(stream: string, batch: VerifiedBatch, limits: StreamsLimits): Promise<MaskedBatch | undefined> | undefined {
    const known = this.#source.maskSets;
    if (known !== undefined) return known.length === 0 ? undefined : this.#maskWith(known, stream, batch, limits);
    if (isNeverCovered(stream)) return undefined;
    return this.#source.loadMaskSets().then((sets) => this.#maskWith(sets, stream, batch, limits));
  }

  async earlierForms(stream: string, batch: VerifiedBatch, limits: StreamsLimits): Promise<BatchContent[]> {
    const versions = new Set((await this.#source.maskVersions()).flatMap((sets) => textOf(sets, stream) ?? []));
    // The batch may have been stored at a time when no mask covered its topic.
    const forms: BatchContent[] = versions.size === 0 ? [] : [batch];
    for (const sets of versions) forms.push((await this.#run(sets, batch, limits)).batch ?? batch);
    return forms;
  }

  readonly noteStored: DirectRules['noteStored'] = (...append) => this.#source.noteDirectAppend(...append);

  #maskWith(
    all: readonly MaskSet[],
    stream: string,
    sent: VerifiedBatch,
    limits: StreamsLimits,
  ): Promise<MaskedBatch> | undefined {
    const sets = textOf(all, stream);
    if (sets === undefined) return undefined;
    return this.#run(sets, sent, limits).then(({ batch = sent, counts }) => ({
      batch,
      onStored: () => this.#source.count(counts),
    }));
  }

  async #run(sets: string, batch: VerifiedBatch, limits: StreamsLimits): Promise<MaskOutcome> {
    try {
      // Posting a view would copy its whole underlying buffer.
      return await this.#maskInWorker({ batch: { ...batch, payload: new Uint8Array(batch.payload) }, sets, limits });
    } catch (cause) {
      // WORKER_FAILED would blame the batch, and its sender would discard it.
      throw isLogboomError(cause, 'WORKER_FAILED')
        ? new Error('the thread that masks batches failed', { cause })
        : cause;
    }
  }
}

/** A node may have to write to these streams before it can load the rules. */
const isNeverCovered = (stream: string): boolean => isSystemStream(stream) || systemTopics.has(topicOfStream(stream));

/** Returns undefined if no set covers the stream. */
function textOf(sets: readonly MaskSet[], stream: string): string | undefined {
  if (isSystemStream(stream)) return undefined;
  const topic = topicOfStream(stream);
  const covering = sets.filter((set) => appliesTo(set, topic));
  return covering.length === 0 ? undefined : JSON.stringify(covering);
}
