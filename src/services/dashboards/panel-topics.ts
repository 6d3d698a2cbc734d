/** Finds the topics that panels watch. The main thread parses no query, so a worker does that before a permission is checked. */
import { LruCache } from '../../lib/base/lru-cache.js';
import type { Panel } from '../../lib/proto/generated/logboom/v1/dashboards.js';
import type { NamedTopics } from '../query/for-any-thread.js';

export type NameTopics = (queries: readonly string[], signal: AbortSignal) => Promise<NamedTopics[]>;
export type TopicsOfPanel = (panel: Panel) => NamedTopics;

const unnamed: NamedTopics = { topics: [], patterns: [], isOpen: true };
/** A query that is not parsed yet was stored during the call. It may name any topic. */
const unknown: NamedTopics = { topics: [], patterns: ['*'], isOpen: false };
const queriesAtOnce = 100;

const mayNameTopics = (query: string): boolean => query.includes('topic');

export class PanelTopics {
  readonly #nameTopics: NameTopics;
  readonly #parsed = new LruCache<NamedTopics>(2 ** 23);

  constructor(nameTopics: NameTopics) {
    this.#nameTopics = nameTopics;
  }

  /** Returns a function that knows these panels, and those that other calls have saved lately. */
  async of(panels: readonly Panel[], signal: AbortSignal): Promise<TopicsOfPanel> {
    const queries = panels.map(({ query }) => query).filter(mayNameTopics);
    const known = new Map(queries.map((query) => [query, this.#parsed.get(query)]));
    const missing = [...known.keys()].filter((query) => known.get(query) === undefined);
    while (missing.length > 0) {
      const some = missing.splice(0, queriesAtOnce);
      for (const [index, named] of (await this.#nameTopics(some, signal)).entries()) {
        const query = some[index] as string;
        known.set(query, this.#parsed.set(query, named, 256 + query.length));
      }
    }
    return (panel) => {
      const { query } = panel;
      return withFields(
        panel,
        mayNameTopics(query) ? (known.get(query) ?? this.#parsed.get(query) ?? unknown) : unnamed,
      );
    };
  }
}

/** A panel's `topic` confines it, so the patterns of its query can reach no other. */
function withFields({ topic, where }: Panel, named: NamedTopics): NamedTopics {
  const filtered = where.flatMap((filter) => /^(?:label\.)?topic=(.*)$/s.exec(filter)?.[1] ?? []);
  const topics = [...named.topics, ...filtered];
  if (topic !== '') return { topics: [topic, ...topics], patterns: [], isOpen: false };
  return { topics, patterns: named.patterns, isOpen: named.isOpen && filtered.length === 0 };
}
