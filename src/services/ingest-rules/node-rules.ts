/** This node's copy of the rules. docs/decisions/0060-ingest-rules.md says when a node may write without one. */
import path from 'node:path';
import * as z from 'zod';
import { ifInTime } from '../../lib/async/if-in-time.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { fifthFeatureLevel, fourthFeatureLevel } from '../../lib/base/feature-level.js';
import type { NodeId } from '../../lib/base/ids.js';
import { replaceFile } from '../../lib/base/ports/disk.js';
import type { Counter } from '../../lib/base/ports/metrics.js';
import { systemStreams, topicOfStream } from '../../lib/base/shards.js';
import { serveLeaderCall, TableMirror, type EarlyServiceParts, type LeaderCall } from '../../server/api/index.js';
import type { RuleBook, RuleReport, RuleSource } from '../ingest/rules.js';
import { AllWriters, type MaskInWorker, type MaskSource } from './all-writers.js';
import { Bypasses } from './bypasses.js';
import { appliesTo, type MaskSet, type RuleSet } from './rule-set.js';
import {
  earlierMasksOf,
  inOrder,
  maskSetsOf,
  planClaim,
  setNamed,
  type Entries,
  type Entry,
  type StoredSet,
} from './table.js';

export interface NodeRulesParts extends EarlyServiceParts {
  readonly nodeId: NodeId;
  /** Whether the feature level is only what this node knew before it started. */
  readonly isLevelUnconfirmed: () => boolean;
}

const reportSchema = z.object({
  hasRules: z.boolean(),
  hasMaskSets: z.boolean().optional(),
  bypassed: z.array(z.string()),
});
type NodeReport = z.infer<typeof reportSchema>;

const reportCall = 'ingest-rules-report';
const reportTimeoutMs = 1000;
/** Changes are announced, so polls serve only a node that has missed one. */
const pollMs = 5000;
const noRules: RuleBook = { text: '[]', covers: () => false };
const noMaskSets: readonly MaskSet[] = [];

const hasRules = (entries: Entries): boolean => inOrder(entries).length > 0;
const hasMaskSets = (entries: Entries): boolean => maskSetsOf(inOrder(entries)).length > 0;

const unavailable = (): LogboomError =>
  new LogboomError(
    'INGEST_RULES_UNAVAILABLE',
    'this node has not yet loaded the ingest rules; see `logboom status`, and send again',
    { retryAfterMs: 1000 },
  );

export class NodeRules implements RuleSource, MaskSource {
  readonly mirror: TableMirror<Entry>;
  readonly allWriters: AllWriters;
  readonly #parts: NodeRulesParts;
  readonly #bypasses: Bypasses;
  readonly #records: Counter;
  readonly #claim: LeaderCall<{ set: string; topics: string[] }, string[]>;
  /** This empty file exists while the last copy that this node had has rules. */
  readonly #marker: string;
  /** This one exists while that copy has a set with `allWriters`. */
  readonly #maskMarker: string;
  #marking = Promise.resolve();
  #isMarkerAbsent = false;
  #book: RuleBook | undefined;
  #loading: Promise<RuleBook> | undefined;
  #isMaskMarkerAbsent = false;
  #maskSets: readonly MaskSet[] | undefined;
  #loadingMaskSets: Promise<readonly MaskSet[]> | undefined;
  /** The masks of these sets do not cover all writers. */
  #masking: readonly RuleSet[] = [];

  constructor(parts: NodeRulesParts, maskInWorker: MaskInWorker) {
    const { environment, services, cluster, nodeId } = parts;
    this.#parts = parts;
    this.allWriters = new AllWriters(this, maskInWorker);
    this.#marker = path.join(parts.dataDirectory, 'has-ingest-rules');
    this.#maskMarker = path.join(parts.dataDirectory, 'has-masks-for-all-writers');
    this.#bypasses = new Bypasses(environment);
    this.#records = environment.metrics.counter(
      'logboom_ingest_rule_records_total',
      'Records that an ingest rule dropped, masked or routed, by set and rule, such as mask[0].',
    );
    this.mirror = new TableMirror<Entry>({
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
    // After a crash the level may be outdated until the node has replayed its log, but the marker is not.
    return this.#isBelow(fourthFeatureLevel) && this.#isMarkerAbsent ? noRules : undefined;
  }

  get maskSets(): readonly MaskSet[] | undefined {
    return this.#maskSets ?? (this.#isBelow(fifthFeatureLevel) && this.#isMaskMarkerAbsent ? noMaskSets : undefined);
  }

  get rightToCreate(): RuleSource['rightToCreate'] {
    return this.#parts.configuration.newTopics.right;
  }

  load(): Promise<RuleBook> {
    return (this.#loading ??= this.#load().finally(() => (this.#loading = undefined)));
  }

  loadMaskSets(): Promise<readonly MaskSet[]> {
    return (this.#loadingMaskSets ??= this.#loadMaskSets().finally(() => (this.#loadingMaskSets = undefined)));
  }

  async maskVersions(): Promise<(readonly MaskSet[])[]> {
    // An earlier leader may have had a newer copy than this node has.
    if (this.#parts.cluster.featureLevel() >= fifthFeatureLevel) await this.mirror.refresh();
    return [this.#maskSets ?? noMaskSets, ...earlierMasksOf(this.mirror.entries)];
  }

  readonly noteDirectAppend: MaskSource['noteDirectAppend'] = (stream, way, records) => {
    if (this.#masking.length === 0) return;
    const topic = topicOfStream(stream);
    if (this.hasOtherMasks(topic)) this.#bypasses.note(topic, way, records);
  };

  async claim(set: string, topics: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
    // The copy decides for topics that are counted already, and for a set that is full.
    const { edits, result } = planClaim(this.mirror.entries, set, topics);
    if (edits.size === 0) return result;
    const partitionId = this.#parts.services.router.partitionOf(systemStreams.ingestRules);
    const granted = await this.#claim(partitionId, { set, topics: result }, signal);
    if (granted.length === topics.length) return granted;
    // The set is full, and other nodes may have claimed some of the topics that this one did not ask for.
    await this.mirror.refresh();
    const routed = new Set([...granted, ...(setNamed(this.mirror.entries, set)?.routedTopics ?? [])]);
    return topics.filter((topic) => routed.has(topic));
  }

  count(counts: RuleReport['counts']): void {
    for (const { set, rule, records } of counts) this.#records.add(records, { set, rule });
  }

  /** Returns the topics whose masks were bypassed lately, on any node. */
  async bypassedTopics(signal: AbortSignal): Promise<string[]> {
    if (this.#masking.length === 0) return [];
    return (await this.#reports(signal))
      .flatMap(({ bypassed }) => bypassed)
      .filter((topic) => this.hasOtherMasks(topic));
  }

  async stop(): Promise<void> {
    await this.mirror.stop();
    await this.#marking;
  }

  async #load(): Promise<RuleBook> {
    const { cluster, environment } = this.#parts;
    if (cluster.featureLevel() < fourthFeatureLevel)
      this.#isMarkerAbsent = !(await environment.disk.exists(this.#marker));
    if (this.#book === undefined && cluster.featureLevel() >= fourthFeatureLevel && !(await this.mirror.refresh())) {
      // One partition's outage must not stop the ingest of a cluster that has no rules.
      if (await this.#noNodeReports('hasRules')) this.#book ??= noRules;
    }
    if (this.book === undefined) throw unavailable();
    return this.book;
  }

  /** Works like `#load`. Direct appends do not depend on the table's partition unless a set has `allWriters`. */
  async #loadMaskSets(): Promise<readonly MaskSet[]> {
    const { cluster, environment } = this.#parts;
    if (cluster.featureLevel() < fifthFeatureLevel)
      this.#isMaskMarkerAbsent = !(await environment.disk.exists(this.#maskMarker));
    if (this.maskSets === undefined && cluster.featureLevel() >= fourthFeatureLevel) await this.mirror.refresh();
    if (this.maskSets === undefined && (await this.#noNodeReports('hasMaskSets'))) this.#maskSets ??= noMaskSets;
    if (this.maskSets === undefined) throw unavailable();
    return this.maskSets;
  }

  #isBelow(level: number): boolean {
    return this.#parts.cluster.featureLevel() < level && !this.#parts.isLevelUnconfirmed();
  }

  /** Returns whether a majority of the nodes respond, and the fact holds for none of them. */
  async #noNodeReports(fact: 'hasRules' | 'hasMaskSets'): Promise<boolean> {
    const { cluster, drain } = this.#parts;
    const reports = await this.#reports(drain);
    return 2 * reports.length > cluster.nodes.known.length + 1 && !reports.some((report) => report[fact]);
  }

  #adopt(stored: readonly StoredSet[]): void {
    this.#maskSets = maskSetsOf(stored);
    // With its version in the text, a set whose topics were reset gets new plans too.
    const sets = stored.map(({ set, version }) => ({ ...set, version }));
    const text = JSON.stringify(sets);
    if (text === this.#book?.text) return;
    this.#book = sets.length === 0 ? noRules : { text, covers: (topic) => sets.some((set) => appliesTo(set, topic)) };
    this.#masking = sets.filter(({ mask, allWriters }) => mask.length > 0 && !allWriters);
    void this.#mark();
  }

  /** Brings the markers up to date. A failure is logged, so a caller need not wait for the result. */
  #mark(): Promise<void> {
    const { disk, logger } = this.#parts.environment;
    const marking = this.#marking.then(async () => {
      for (const [file, isWanted] of [
        [this.#marker, hasRules(this.mirror.entries)],
        [this.#maskMarker, hasMaskSets(this.mirror.entries)],
      ] as const) {
        if ((await disk.exists(file)) === isWanted) continue;
        await (isWanted ? replaceFile(disk, file, new Uint8Array()) : disk.removeFile(file));
      }
    });
    this.#marking = marking.catch((error: unknown) => logger.error(`${this.#marker} could not be changed`, { error }));
    return marking;
  }

  hasOtherMasks(topic: string): boolean {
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
    const copies = applied ? [this.mirror.entries, applied.entries] : [this.mirror.entries];
    const { disk } = this.#parts.environment;
    return {
      hasRules: copies.some(hasRules) || (await disk.exists(this.#marker)),
      hasMaskSets: copies.some(hasMaskSets) || (await disk.exists(this.#maskMarker)),
      bypassed: this.#bypasses.topics,
    };
  }
}
