/**
 * Records who read which topics, or was refused, on the node where the read enters. It is never given a query's text, which may have
 * what an erasure must remove. Reads have their own topic and queue, so that they displace no other events.
 */
import { LruCache } from '../../../lib/base/lru-cache.js';
import { fourthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { Timer } from '../../../lib/base/ports/clock.js';
import { readAuditTopic, topicOfStream } from '../../../lib/base/shards.js';
import type { MethodName } from '../../../lib/proto/methods.js';
import type { CallReads } from '../common/calls.js';
import { AuditQueue, type AuditQueueParts } from './audit-queue.js';

export interface ReadAuditParts extends AuditQueueParts {
  readonly featureLevel: () => number;
  readonly proofs: { isValid(proof: string): Promise<boolean> };
}

interface Reading {
  readonly method: string;
  readonly token: string;
  readonly proof: string | undefined;
}

/** Each call of these methods is a query. Any other read may be one of many pages or fetches. */
const queryMethods: ReadonlySet<string> = new Set<MethodName>([
  'Query',
  'TailQuery',
  'FindPatterns',
  'ExecuteSql',
  'TestRule',
  'Erase',
  'CreateExport',
]);

/** A node has noted the topics before it calls these methods on another node. */
const relayedMethods: ReadonlySet<string> = new Set<MethodName>([
  'Read',
  'Tail',
  'GetContext',
  'SearchShard',
  'SelectShardRanges',
  'LoadShardRange',
]);

/** The topics that a call finds within this time share an event. */
const gatherMs = 1000;
/** A page is left out only if this node has recorded its token, method and topic so lately. A page token proves nothing. */
const repeatMs = 60_000;
/** The name in a request has not been validated yet. */
const nameCharactersMax = 255;
const eventCharactersMax = 16_000;
/** A token without any right can ask for ever new names, and must not displace other events with that. */
const refusalsMax = 20;

/** The refusals of one token within `repeatMs`. */
interface Refusals {
  readonly sinceMs: number;
  readonly recorded: Set<string>;
  omitted: number;
}

export class ReadAudit {
  readonly #parts: ReadAuditParts;
  readonly #queue: AuditQueue;
  readonly #recent: LruCache<true>;
  readonly #refusals = new LruCache<Refusals>(2 ** 24);

  constructor(parts: ReadAuditParts) {
    this.#parts = parts;
    this.#queue = new AuditQueue(readAuditTopic, parts);
    this.#recent = new LruCache(2 ** 23, { clock: parts.environment.clock, ageMsMax: repeatMs });
  }

  /** Returns undefined for a node's own pass, with which it evaluates rules. */
  begin(method: string, token: string, proof: string | undefined): CallReads | undefined {
    if (token.startsWith('@')) return undefined;
    const { clock } = this.#parts.environment;
    const seen = new Set<string>();
    let gathering: { topics: string[]; timeMs: number; isPage: boolean; timer: Timer } | undefined;
    const flush = (): void => {
      if (gathering === undefined) return;
      gathering.timer.cancel();
      void this.#record({ method, token, proof }, gathering);
      gathering = undefined;
    };
    return {
      onRead: (stream, how) => {
        const topic = topicOfStream(stream).slice(0, nameCharactersMax);
        if (how === 'refused') return this.#refuse(method, token, topic);
        const isPage = how === 'page' || !queryMethods.has(method);
        if (seen.has(topic)) return;
        seen.add(topic);
        gathering ??= { topics: [], timeMs: clock.wallMs(), isPage, timer: clock.setTimer(gatherMs, flush) };
        gathering.topics.push(topic);
      },
      end: flush,
    };
  }

  async stop(): Promise<void> {
    await this.#queue.settle();
    await this.#queue.stop();
  }

  async #record(
    { method, token, proof }: Reading,
    read: { readonly topics: readonly string[]; readonly timeMs: number; readonly isPage: boolean },
  ): Promise<void> {
    const { proofs } = this.#parts;
    if (proof !== undefined && relayedMethods.has(method) && (await proofs.isValid(proof))) return;
    const keyOf = (topic: string): string => JSON.stringify([token, method, topic]);
    const due = read.topics.filter((topic) => !read.isPage || this.#recent.get(keyOf(topic)) === undefined);
    for (const topic of due) this.#recent.set(keyOf(topic), true, 128);
    for (const topics of inEvents(due)) this.#add({ action: 'read', token, topics, method }, read.timeMs);
  }

  #refuse(method: string, token: string, topic: string): void {
    const { clock } = this.#parts.environment;
    const nowMs = clock.monotonicMs();
    let refusals = this.#refusals.get(token);
    if (refusals === undefined || nowMs - refusals.sinceMs >= repeatMs) {
      const next = { sinceMs: nowMs, recorded: new Set<string>(), omitted: refusals?.omitted ?? 0 };
      refusals = this.#refusals.set(token, next, refusalsMax * nameCharactersMax);
    }
    const { recorded, omitted } = refusals;
    const key = `${method} ${topic}`;
    const isOmitted = recorded.has(key) || recorded.size >= refusalsMax;
    refusals.omitted = isOmitted ? omitted + 1 : 0;
    if (isOmitted) return;
    recorded.add(key);
    this.#add(
      { action: 'refuse-read', token, topics: [topic], method, ...(omitted > 0 && { omitted }) },
      clock.wallMs(),
    );
  }

  #add(
    event: { readonly action: string; readonly token: string; readonly [field: string]: unknown },
    timeMs: number,
  ): void {
    const { featureLevel, environment } = this.#parts;
    // A node of an earlier release neither takes the record nor protects the topic.
    if (featureLevel() < fourthFeatureLevel) environment.logger.info('records were asked for', { audit: event });
    else this.#queue.add(event, timeMs);
  }
}

/** A query can cover more topics than a record can name. */
function inEvents(topics: readonly string[]): string[][] {
  const events: string[][] = [];
  let characters = Infinity;
  for (const topic of topics) {
    if (characters > eventCharactersMax) {
      events.push([]);
      characters = 0;
    }
    events.at(-1)?.push(topic);
    characters += topic.length + 3;
  }
  return events;
}
