/** This node's copy of the rules. docs/decisions/0060-ingest-rules.md says when a node may write without one. */
import path from 'node:path';
import * as z from 'zod';
import { ifInTime } from '../../lib/async/if-in-time.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { fourthFeatureLevel } from '../../lib/base/feature-level.js';
import type { NodeId } from '../../lib/base/ids.js';
import { replaceFile } from '../../lib/base/ports/disk.js';
import type { Counter } from '../../lib/base/ports/metrics.js';
import { systemStreams, topicOfStream } from '../../lib/base/shards.js';
import { serveLeaderCall, type LeaderCall } from '../../server/api/common/leader-call.js';
import type { NodeServiceParts } from '../../server/api/node-service.js';
import { TableMirror } from '../../server/api/streams/table-mirror.js';
import type { RuleBook, RuleReport, RuleSource } from '../ingest/rules.js';
import { Bypasses } from './bypasses.js';
import { appliesTo, type RuleSet } from './rule-set.js';
import { inOrder, planClaim, type StoredSet } from './table.js';

export interface NodeRulesParts extends NodeServiceParts {
  readonly nodeId: NodeId;
  /** Whether the feature level is only what this node knew before it started. */
  readonly isLevelUnconfirmed: () => boolean;
}

const reportSchema = z.object({ hasRules: z.boolean(), bypassed: z.array(z.string()) });
type NodeReport = z.infer<typeof reportSchema>;

const reportCall = 'ingest-rules-report';
const reportTimeoutMs = 1000;
/** Changes are announced, so polls serve only a node that has missed one. */
const pollMs = 5000;
const noRules: RuleBook = { text: '[]', covers: () => false };

export class NodeRules implements RuleSource {
  readonly mirror: TableMirror<StoredSet>;
  readonly #parts: NodeRulesParts;
  readonly #bypasses: Bypasses;
  readonly #records: Counter;
  readonly #claim: LeaderCall<{ set: string; topics: string[] }, string[]>;
  /** This empty file exists while the last copy that this node had has rules. */
  readonly #marker: string;
  #marking = Promise.resolve();
  #isMarkerAbsent = false;
  #book: RuleBook | undefined;
  #loading: Promise<RuleBook> | undefined;
  #masking: readonly RuleSet[] = [];

  constructor(parts: NodeRulesParts) {
    const { environment, services, cluster, nodeId } = parts;
    this.#parts = parts;
    this.#marker = path.join(parts.dataDirectory, 'has-ingest-rules');
    this.#bypasses = new Bypasses(environment);
    this.#records = environment.metrics.counter(
      'logboom_ingest_rule_records_total',
      'Records that an ingest rule dropped, masked or routed, by set and rule, such as mask[0].',
    );
    this.mirror = new TableMirror<StoredSet>({
      name: systemStreams.ingestRules,
      tableParts: services.tableParts,
      cluster,
      nodeId,
      pollMs: () => pollMs,
      onChange: (entries) => this.#adopt(inOrder(entries)),
      beforeConfirming: () => this.#mark(),
    });
    this.#claim = serveLeaderCall(cluster, {
      name: 'ingest-rules-claim',
      request: z.object({ set: z.string(), topics: z.array(z.string()) }),
      answer: z.array(z.string()),
      handle: ({ set, topics }, signal) =>
        this.mirror.table.change(signal, ({ entries }) => planClaim(entries, set, topics)),
    });
    cluster.peers.handle(reportCall, {
      kind: 'unary',
      access: 'members',
      requestBytesMax: 64,
      handle: async () => Buffer.from(JSON.stringify(await this.#report())),
    });
  }

  get book(): RuleBook | undefined {
    if (this.#book !== undefined) return this.#book;
    const { cluster, isLevelUnconfirmed } = this.#parts;
    // After a crash the level may be outdated until the node has replayed its log, but the marker is not.
    const isBelowLevel = cluster.featureLevel() < fourthFeatureLevel && !isLevelUnconfirmed();
    return isBelowLevel && this.#isMarkerAbsent ? noRules : undefined;
  }

  get rightToCreate(): RuleSource['rightToCreate'] {
    return this.#parts.configuration.newTopics.right;
  }

  load(): Promise<RuleBook> {
    return (this.#loading ??= this.#load().finally(() => (this.#loading = undefined)));
  }

  async claim(set: string, topics: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
    // The copy decides for topics that are counted already, and for a set that is full.
    const { edits, result } = planClaim(this.mirror.entries, set, topics);
    if (edits.size === 0) return result;
    const partitionId = this.#parts.services.router.partitionOf(systemStreams.ingestRules);
    const granted = await this.#claim(partitionId, { set, topics: result }, signal);
    if (granted.length === topics.length) return granted;
    // The set is full, and other nodes may have claimed some of the topics that this one did not ask for.
    await this.mirror.refresh();
    const routed = new Set([...granted, ...(this.mirror.entries.get(set)?.routedTopics ?? [])]);
    return topics.filter((topic) => routed.has(topic));
  }

  count(counts: RuleReport['counts']): void {
    for (const { set, rule, records } of counts) this.#records.add(records, { set, rule });
  }

  /** Returns the topics whose masks were bypassed lately, on any node. */
  async bypassedTopics(signal: AbortSignal): Promise<string[]> {
    if (this.#masking.length === 0) return [];
    return (await this.#reports(signal)).flatMap(({ bypassed }) => bypassed).filter((topic) => this.#hasMasks(topic));
  }

  async stop(): Promise<void> {
    await this.mirror.stop();
    await this.#marking;
  }

  async #load(): Promise<RuleBook> {
    const { cluster, drain, environment } = this.#parts;
    if (cluster.featureLevel() < fourthFeatureLevel)
      this.#isMarkerAbsent = !(await environment.disk.exists(this.#marker));
    if (this.#book === undefined && cluster.featureLevel() >= fourthFeatureLevel && !(await this.mirror.refresh())) {
      // One partition's outage must not stop the ingest of a cluster that has no rules.
      const reports = await this.#reports(drain);
      const isMajority = 2 * reports.length > cluster.nodes.known.length + 1;
      if (isMajority && !reports.some(({ hasRules }) => hasRules)) this.#book ??= noRules;
    }
    if (this.book !== undefined) return this.book;
    const message = 'this node has not yet loaded the ingest rules; see `logboom status`, and send again';
    throw new LogboomError('INGEST_RULES_UNAVAILABLE', message, { retryAfterMs: 1000 });
  }

  #adopt(stored: readonly StoredSet[]): void {
    // With its version in the text, a set whose topics were reset gets new plans too.
    const sets = stored.map(({ set, version }) => ({ ...set, version }));
    const text = JSON.stringify(sets);
    if (text === this.#book?.text) return;
    this.#book = sets.length === 0 ? noRules : { text, covers: (topic) => sets.some((set) => appliesTo(set, topic)) };
    this.#masking = sets.filter(({ mask }) => mask.length > 0);
    const { services } = this.#parts;
    services.appender.onDirectAppend = this.#masking.length === 0 ? undefined : this.#onDirectAppend;
    void this.#mark();
  }

  /** Brings the marker up to date. A failure is logged, so a caller need not wait for the result. */
  #mark(): Promise<void> {
    const { disk, logger } = this.#parts.environment;
    const marking = this.#marking.then(async () => {
      const hasRules = this.mirror.entries.size > 0;
      if ((await disk.exists(this.#marker)) === hasRules) return;
      await (hasRules ? replaceFile(disk, this.#marker, new Uint8Array()) : disk.removeFile(this.#marker));
    });
    this.#marking = marking.catch((error: unknown) => logger.error(`${this.#marker} could not be changed`, { error }));
    return marking;
  }

  readonly #onDirectAppend = (stream: string, way: string, records: number): void => {
    const topic = topicOfStream(stream);
    if (this.#hasMasks(topic)) this.#bypasses.note(topic, way, records);
  };

  #hasMasks(topic: string): boolean {
    return this.#masking.some((set) => appliesTo(set, topic));
  }

  /** Returns the reports of this node and of those that respond. */
  async #reports(signal: AbortSignal): Promise<NodeReport[]> {
    const { cluster, environment } = this.#parts;
    const others = cluster.nodes.known.map(({ id }) =>
      ifInTime(environment.clock, { ms: reportTimeoutMs, signal }, async () =>
        reportSchema.parse(
          JSON.parse(new TextDecoder().decode(await cluster.peers.call(id, reportCall, new Uint8Array()))),
        ),
      ),
    );
    return (await Promise.all([this.#report(), ...others])).filter((report) => report !== undefined);
  }

  async #report(): Promise<NodeReport> {
    // After a restore, only the replicas know of the rules.
    const applied = await this.mirror.table.readApplied().catch((error: unknown) => {
      if (!isLogboomError(error)) throw error;
    });
    const hasRules =
      this.mirror.entries.size + (applied?.entries.size ?? 0) > 0 ||
      (await this.#parts.environment.disk.exists(this.#marker));
    return { hasRules, bypassed: this.#bypasses.topics };
  }
}
