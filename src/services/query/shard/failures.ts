/**
 * The parts of a search whose sealed segments cannot be read. A failed part matters only if the result could have
 * included its records.
 */
import type { LogboomError } from '../../../lib/base/errors.js';
import type { ShardGap } from '../common/shard-search.js';
import type { ShardPart } from './parts.js';

interface Failure {
  readonly part: ShardPart;
  readonly error: LogboomError;
}

export class Failures {
  /** Once the repository has failed a search, the search does not wait for it again. */
  outage: LogboomError | undefined;
  readonly #gapReasons: readonly string[];
  readonly #all: Failure[] = [];
  readonly #fatal: ShardPart[] = [];

  constructor(gapReasons: readonly string[]) {
    this.#gapReasons = gapReasons;
  }

  get parts(): ShardPart[] {
    return this.#all.map(({ part }) => part);
  }

  /** The failed parts whose errors must not be reported as gaps. */
  get fatal(): readonly ShardPart[] {
    return this.#fatal;
  }

  add(part: ShardPart, error: LogboomError): void {
    this.#all.push({ part, error });
    if (!this.#gapReasons.includes(error.reason)) this.#fatal.push(part);
    if (error.reason === 'REPOSITORY_UNAVAILABLE') this.outage ??= error;
  }

  /**
   * Returns the gaps in seq order, joining adjacent ones. @throws LogboomError of a part that matters and must not be a
   * gap
   */
  gaps(matters: (part: ShardPart) => boolean): ShardGap[] {
    const gaps: ShardGap[] = [];
    const failures = this.#all.filter(({ part }) => matters(part)).sort((a, b) => a.part.fromSeq - b.part.fromSeq);
    for (const { part, error } of failures) {
      const { reason, message } = error;
      if (!this.#gapReasons.includes(reason)) throw error;
      const last = gaps.at(-1);
      if (last?.reason !== reason || last.toSeq < part.fromSeq)
        gaps.push({ fromSeq: part.fromSeq, toSeq: part.toSeq, reason, message });
      else gaps[gaps.length - 1] = { ...last, toSeq: Math.max(last.toSeq, part.toSeq) };
    }
    return gaps;
  }
}
