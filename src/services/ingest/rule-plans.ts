/**
 * Gives each write its ingest rules, and the targets of their routes. Only a decoded body shows which targets it needs, so a body
 * with a new one is decoded again after that target has been authorized, counted and created.
 */
import { inParallel } from '../../lib/async/in-parallel.js';
import { isLogboomError } from '../../lib/base/errors.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import { shardIndexOf, shardName, topicOfStream, topicShardsMax } from '../../lib/base/shards.js';
import type { RequestContext } from '../../server/api/for-protocols.js';
import type { Authenticator } from '../../server/auth/authenticator.js';
import { isTransient } from './errors.js';
import type { DecodedRequest } from './group-decoder.js';
import type { RuleBook, RulePlan, RuleReport, RuleSource, Target } from './rules.js';
import type { TopicDirectory } from './topic-directory.js';

interface PlanParts {
  readonly environment: Pick<Environment, 'clock'>;
  readonly authenticator: Authenticator;
  readonly rules: RuleSource;
  readonly topics: TopicDirectory;
}

interface Steps<Stored> {
  readonly retrying: <Result>(call: (attempt: RequestContext) => Promise<Result>) => Promise<Result>;
  readonly write: (plan: RulePlan | undefined) => Promise<Stored>;
}

type Found = readonly [topic: string, target: Omit<Target, 'firstShard'> | string];

/** A change of a target, or of a token's right to it, takes effect after this long. */
const freshMs = 5000;
/** The cache holds this many plans and targets together. */
const cachedMax = 50_000;
/** Each job carries its plan to the worker, so a larger one serves only the request that needs it. */
const keptTargetsMax = 2000;
const lookupsMax = 1000;

const keyOf = (topic: string, { authorization }: RequestContext): string => `${topic} ${authorization ?? ''}`;

export class RulePlans {
  readonly #parts: PlanParts;
  readonly #plans = new Map<string, { readonly plan: RulePlan; readonly checkedMs: number }>();
  #cached = 0;
  #lastId = 0;

  constructor(parts: PlanParts) {
    this.#parts = parts;
  }

  mayCover(topic: string): boolean {
    return this.#parts.rules.book?.covers(topic) ?? true;
  }

  async store<Stored extends { readonly decoded: DecodedRequest }>(
    topic: string,
    context: RequestContext,
    { retrying, write }: Steps<Stored>,
  ): Promise<Stored> {
    const { rules, topics } = this.#parts;
    const book = rules.book ?? (await retrying(() => rules.load()));
    if (!book.covers(topic)) return write(undefined);
    const key = keyOf(topic, context);
    let plan = this.#planOf(key, book, topic, context);
    try {
      let stored = await write(plan);
      const missing = stored.decoded.ruled?.missing;
      if (missing?.size) {
        const found = await retrying((attempt) => this.#find(missing, attempt));
        const kept = this.#plans.get(key);
        if (kept?.plan.text === plan.text && kept.plan.targets.size + found.length <= keptTargetsMax)
          this.#keep(key, this.#make(plan, [...kept.plan.targets, ...found]), kept.checkedMs);
        plan = { ...this.#make(plan, [...plan.targets, ...found]), isFinal: true };
        stored = await write(plan);
      }
      rules.count(stored.decoded.ruled?.counts ?? []);
      return stored;
    } catch (error) {
      if (isLogboomError(error, 'STREAM_NOT_FOUND')) for (const name of plan.targets.keys()) topics.forget(name);
      if (!isTransient(error)) this.#plans.delete(key);
      // A sender would discard its records if the token has only lost its right to a target.
      const names = [...plan.targets].flatMap(([name, target]) => (typeof target === 'string' ? [] : [name]));
      if (isLogboomError(error, 'PERMISSION_DENIED') && this.#allowed(names, context).size < names.length)
        return this.store(topic, context, { retrying, write });
      throw error;
    }
  }

  /** Returns the stream for a batch whose topic was deleted or forbidden after the plan was made: a new one, or the sender's own. */
  async reroute(plan: RulePlan, stream: string, context: RequestContext): Promise<string> {
    const { topics } = this.#parts;
    const wanted = topicOfStream(stream);
    topics.forget(wanted);
    this.#plans.delete(keyOf(plan.topic, context));
    const [found] = wanted === plan.topic ? [] : await this.#find(new Map([[wanted, undefined]]), context);
    const [topic, { shardCount }] =
      typeof found?.[1] === 'object' ? [wanted, found[1]] : [plan.topic, await topics.describe(plan.topic, context)];
    return shardName(topic, shardIndexOf(stream) % shardCount);
  }

  #planOf(key: string, { text }: RuleBook, topic: string, context: RequestContext): RulePlan {
    const nowMs = this.#parts.environment.clock.monotonicMs();
    const kept = this.#plans.get(key);
    const isSame = kept?.plan.text === text;
    if (isSame && (kept.plan.targets.size === 0 || nowMs - kept.checkedMs < freshMs)) return kept.plan;
    const names = isSame ? [...kept.plan.targets].filter(([, target]) => typeof target !== 'string') : [];
    const found = [
      ...this.#allowed(
        names.map(([name]) => name),
        context,
      ),
    ].flatMap((name): Found[] => {
      const known = this.#parts.topics.known(name);
      return known === undefined || known.isFenced ? [] : [[name, known]];
    });
    return this.#keep(key, this.#make({ text, topic }, found), nowMs);
  }

  #keep(key: string, plan: RulePlan, checkedMs: number): RulePlan {
    this.#cached += plan.targets.size - (this.#plans.get(key)?.plan.targets.size ?? -1);
    if (this.#cached > cachedMax) {
      this.#plans.clear();
      this.#cached = plan.targets.size + 1;
    }
    this.#plans.set(key, { plan, checkedMs });
    return plan;
  }

  #make({ text, topic }: Pick<RulePlan, 'text' | 'topic'>, found: readonly Found[]): RulePlan {
    const targets = new Map<string, Target | string>();
    let firstShard = topicShardsMax;
    for (const [name, target] of new Map(found)) {
      targets.set(
        name,
        typeof target === 'string'
          ? target
          : { firstShard, shardCount: target.shardCount, topicEpoch: target.topicEpoch },
      );
      if (typeof target !== 'string') firstShard += target.shardCount;
    }
    return { id: (this.#lastId += 1), text, topic, targets, isFinal: false };
  }

  /** Only a token that may create a topic claims it, so that no sender uses up the limit with topics that never exist. */
  async #find(missing: RuleReport['missing'], context: RequestContext): Promise<Found[]> {
    const { rules } = this.#parts;
    const allowed = this.#allowed([...missing.keys()], context);
    const creatable = [...this.#allowed([...allowed], context, rules.rightToCreate)];
    const refused = new Map<string, string>();
    for (const name of missing.keys()) if (!allowed.has(name)) refused.set(name, 'the token may not append to it');
    for (const set of new Set(missing.values())) {
      if (set === undefined) continue;
      const names = creatable.filter((name) => missing.get(name) === set);
      for (const name of names) refused.set(name, `rule set ${set} has reached its maxTopics`);
      for (const name of await rules.claim(set, names, context.signal as AbortSignal)) refused.delete(name);
    }
    const wanted = [...allowed].filter((name) => !refused.has(name)).slice(0, lookupsMax);
    const describe = async (name: string): Promise<Found> => [name, await this.#describe(name, context)];
    return [...refused, ...(await inParallel(wanted, { width: 16 }, describe))];
  }

  async #describe(name: string, context: RequestContext): Promise<Found[1]> {
    try {
      const topic = await this.#parts.topics.describe(name, context);
      return topic.isFenced ? 'it has a fencing token' : topic;
    } catch (error) {
      if (isTransient(error)) throw error;
      return (error as Error).message;
    }
  }

  #allowed(
    names: readonly string[],
    { authorization }: RequestContext,
    right: 'append' | 'admin' = 'append',
  ): Set<string> {
    const caller = this.#parts.authenticator.enter('Append', authorization, () => {});
    try {
      return new Set(names.filter((name) => caller.mayOn(name, [right])));
    } finally {
      caller.leave();
    }
  }
}
