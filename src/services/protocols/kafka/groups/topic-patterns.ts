/** Finds the topics that match consumers' patterns. Members with the same pattern and token share the work. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { RequestContext } from '../../../../server/api/for-protocols.js';
import { FormatError } from '../../../../lib/parsers/common/fields.js';
import { UserRegexp } from '../../../../lib/parsers/pattern.js';
import { listTopics } from '../cluster/topics.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import type { KafkaParts } from '../wire/handler.js';

interface Search {
  readonly result: Promise<readonly string[]>;
  found?: { readonly topics: readonly string[]; readonly atMs: number };
}

const refreshMs = 3000;
const patternLengthMax = 8192;
/** A large pattern takes milliseconds for each name, and consensus runs on the same thread. */
const timeSliceMs = 2;

export class TopicPatterns {
  readonly #parts: KafkaParts;
  /** The oldest search comes first. */
  readonly #searches = new Map<string, Search>();

  constructor(parts: KafkaParts) {
    this.#parts = parts;
  }

  /**
   * @param previous the member's last matches of this pattern. They stand while topics are listed, so that a partition without
   *   a leader delays no heartbeat.
   * @throws KafkaRefusal invalidRegularExpression; LogboomError as ListTopics
   */
  async matches(
    pattern: string,
    previous: readonly string[] | undefined,
    context: RequestContext,
  ): Promise<readonly string[]> {
    if (pattern === '') return [];
    const nowMs = this.#parts.environment.clock.monotonicMs();
    for (const [key, { found }] of this.#searches) {
      if (found === undefined || nowMs - found.atMs < refreshMs) break;
      this.#searches.delete(key);
    }
    const key = JSON.stringify([pattern, context.authorization]);
    const search = this.#searches.get(key) ?? this.#start(key, compile(pattern), context);
    return search.found?.topics ?? previous ?? (await search.result);
  }

  /** Others may wait for the search, so it outlasts the connection that has started it. */
  #start(key: string, regexp: UserRegexp, context: RequestContext): Search {
    const { environment, stopped } = this.#parts;
    const result = this.#find(regexp, { ...context, signal: stopped });
    const search: Search = { result };
    this.#searches.set(key, search);
    result.then(
      (topics) => (search.found = { topics, atMs: environment.clock.monotonicMs() }),
      () => this.#searches.delete(key),
    );
    return search;
  }

  async #find(regexp: UserRegexp, context: RequestContext): Promise<string[]> {
    const { clock } = this.#parts.environment;
    const matches: string[] = [];
    let sliceEndMs = 0;
    for (const { name } of await listTopics(this.#parts, context)) {
      if (clock.monotonicMs() >= sliceEndMs) {
        await nextTurn();
        context.signal?.throwIfAborted();
        sliceEndMs = clock.monotonicMs() + timeSliceMs;
      }
      if (regexp.test(name)) matches.push(name);
    }
    return matches;
  }
}

/** As in Kafka, the pattern must match the whole name. */
function compile(pattern: string): UserRegexp {
  try {
    if (pattern.length > patternLengthMax)
      throw new FormatError(`the regular expression has more than ${patternLengthMax} characters`);
    // The pattern is checked alone, because the added parentheses could pair with its own.
    return new UserRegexp(`^(?:${new UserRegexp(pattern).source})$`);
  } catch (error) {
    throw error instanceof FormatError ? new KafkaRefusal(ErrorCode.invalidRegularExpression, error.message) : error;
  }
}
