/** Holds each node's copy of the ingest rules to the versions that the node has confirmed. There is one set of rules. */
import { isLogboomError } from '../../src/lib/base/errors.js';
import type { RuleBook, RuleSource } from '../../src/services/ingest/rules.js';
import type { Verdict } from '../checkers/verdict.js';

interface Cluster {
  readonly verdict: Verdict;
  count(what: string): void;
}

interface Process {
  readonly source: RuleSource;
  readonly inProcess: (run: () => void) => void;
}

/** Version 0 has no rules. */
const versionOf = (book: RuleBook | undefined): number =>
  (JSON.parse(book?.text ?? '[]') as { version: number }[])[0]?.version ?? 0;

export class RuleVersions {
  readonly #cluster: Cluster;
  readonly #processes = new Map<number, Process>();
  /** By node. It outlasts the node's processes. */
  readonly #confirmed = new Map<number, number>();
  #newest = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  started(nodeId: number, process: Process): void {
    this.#processes.set(nodeId, process);
    if (this.#confirmed.has(nodeId)) this.#cluster.count('restarts under ingest rules');
    this.check();
  }

  applied(version: number, confirmedBy: readonly number[]): void {
    this.#newest = Math.max(this.#newest, version);
    for (const nodeId of confirmedBy) this.#confirmed.set(nodeId, version);
    this.check();
  }

  check(): void {
    for (const [nodeId, { source, inProcess }] of this.#processes) inProcess(() => void this.#ask(nodeId, source));
  }

  haveNewest(nodeIds: readonly number[]): boolean {
    const versions = nodeIds.map((nodeId) => versionOf(this.#processes.get(nodeId)?.source.book));
    return Math.min(...versions) >= Math.max(this.#newest, ...versions);
  }

  /** Asks for the rules as a request of a sender does. */
  async #ask(nodeId: number, source: RuleSource): Promise<void> {
    const { verdict } = this.#cluster;
    const confirmed = this.#confirmed.get(nodeId) ?? 0;
    try {
      const version = versionOf(source.book ?? (await source.load()));
      this.#newest = Math.max(this.#newest, version);
      const what = (): string => `node ${nodeId} offers version ${version} after it confirmed version ${confirmed}`;
      verdict.require(version >= confirmed, 'confirmed-ingest-rules-hold', what);
    } catch (error) {
      if (isLogboomError(error)) this.#cluster.count(`loads of ingest rules ended with ${error.reason}`);
      else verdict.broken('assertion', `node ${nodeId}, ingest rules: ${String(error)}`);
    }
  }
}
