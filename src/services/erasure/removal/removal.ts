/**
 * A removal deletes from some partitions the bytes of all records that were hidden before it began. It has no durable state:
 * the next coordinator begins a new removal with current LSNs, so a restore needs no special handling either.
 */
import { assert } from '../../../lib/base/assert.js';
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { isLogboomError, messageOf } from '../../../lib/base/errors.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { PartitionLsns, ErasureStepParts, ErasureSteps } from './steps.js';

const callsAtOnce = 16;
/** A leader that is cut off may never respond. */
const stepTimeoutMs = 10_000;
const namedMax = 3;

export const problemOf = (error: unknown): string => messageOf(error).slice(0, 500);

/** Runs `call` with a timeout. Returns the reason for its failure, or undefined on success. */
export async function tryStep(
  { environment }: Pick<ErasureStepParts, 'environment'>,
  signal: AbortSignal,
  call: (signal: AbortSignal) => Promise<unknown>,
): Promise<string | undefined> {
  const outcome = await ifInTime(environment.clock, { ms: stepTimeoutMs, signal }, (limited) =>
    call(limited).then(
      () => ({ failure: undefined }),
      (error: unknown) => {
        if (!isLogboomError(error) && !limited.aborted)
          environment.logger.warn('a step of an erasure failed', { error });
        return { failure: problemOf(error) };
      },
    ),
  );
  return outcome === undefined ? 'its leader does not answer' : outcome.failure;
}

export class Removal {
  /** The erasures that this removal finishes. */
  readonly ids: ReadonlySet<string>;
  waitsFor = 'The removal is about to begin.';
  /** The nodes that did not respond in the last round. */
  absent: readonly NodeId[] = [];
  /** Whether all nodes except the absent ones were done in the last round. */
  awaitsOnlyAbsent = false;
  /** Each partition maps to a sentence that names what its bucket still keeps, or to '' if it keeps nothing. */
  readonly #remains = new Map<PartitionId, string>();
  readonly #remainsOnNodes = new Map<NodeId, string>();
  readonly #partitions: Set<PartitionId>;
  readonly #parts: ErasureStepParts;
  readonly #steps: ErasureSteps;
  readonly #lsns = new Map<PartitionId, PartitionLsns>();
  /** This is set once the alerts are scrubbed. They have no partition if the cluster has never had a rule. */
  #alerts: { readonly partition: PartitionId | undefined; readonly remains: string } | undefined;

  constructor(
    parts: ErasureStepParts,
    steps: ErasureSteps,
    ids: readonly string[],
    partitions: readonly PartitionId[],
  ) {
    this.#partitions = new Set(partitions);
    this.#parts = parts;
    this.#steps = steps;
    this.ids = new Set(ids);
  }

  /** Returns whether every partition and every node has reported in this round that it is done. */
  async round(signal: AbortSignal): Promise<boolean> {
    const { nodes } = this.#parts.cluster;
    const { tableVersion } = nodes;
    if (this.#partitions.size === 0) return true;
    const ofAlerts = await this.#scrubAlerts(signal);
    const partitions = [...this.#partitions];
    const ofPartitions = await inParallel(partitions, { width: callsAtOnce, signal }, (...call) =>
      this.#advance(call[0], call[1]),
    );
    if (this.#waits([...ofPartitions, ofAlerts])) {
      [this.absent, this.awaitsOnlyAbsent] = [[], false];
      return false;
    }
    if (this.#waits(await this.#purgeNodes(signal))) return false;
    // The nodes' sweeps leave old versions too, so these go last.
    const ofVersions = await inParallel(partitions, { width: callsAtOnce, signal }, (id, lane) =>
      this.#purgeVersions(id, lane),
    );
    if (this.#waits(ofVersions)) return false;
    // A replica may have moved to a node after that node had responded.
    if (this.#waits([nodes.tableVersion === tableVersion ? '' : 'Replicas are moving.'])) return false;
    const ofMarks = await inParallel(partitions, { width: callsAtOnce, signal }, async (id, lane) => {
      const lsn = this.#finalLsn(id, 'markLsn');
      const failure = await tryStep(this.#parts, lane, (limited) => this.#steps.forget(id, lsn, limited));
      return failure === undefined ? '' : `Partition ${id} cannot drop its marks: ${failure}.`;
    });
    return !this.#waits(ofMarks);
  }

  /** Returns what may be left of records in these partitions, as sentences of which some are empty. */
  remainsOf(partitions: readonly PartitionId[]): string[] {
    if (partitions.length === 0) return [];
    const { partition, remains = '' } = this.#alerts ?? {};
    const all = new Set(partition === undefined ? partitions : [...partitions, partition]);
    return [...[...all].map((id) => this.#remains.get(id) ?? ''), remains, ...this.#remainsOnNodes.values()];
  }

  /** A partition that is done has reported both LSNs. Without them a later step would succeed and remove nothing. */
  #finalLsn(id: PartitionId, name: keyof PartitionLsns): number {
    const lsn = this.#lsns.get(id)?.[name];
    assert(lsn !== undefined, () => `partition ${id} is done without a ${name}: ${JSON.stringify(this.#lsns.get(id))}`);
    return lsn;
  }

  /**
   * Updates `waitsFor`, and returns whether anything is still pending.
   * @param sentences has an empty string for each partition or node that is done
   */
  #waits(sentences: readonly string[]): boolean {
    const open = sentences.filter((sentence) => sentence !== '').map((sentence) => sentence.replace(/\.*$/, '.'));
    const more = open.length > namedMax ? [`And ${open.length - namedMax} more.`] : [];
    if (open.length > 0) this.waitsFor = [...open.slice(0, namedMax), ...more].join(' ');
    return open.length > 0;
  }

  /** The labels of alerts are made of records, so the partition that stores them has to be purged too. */
  async #scrubAlerts(signal: AbortSignal): Promise<string> {
    const { scrubAlerts } = this.#parts;
    if (scrubAlerts === undefined || this.#alerts !== undefined || this.ids.size === 0) return '';
    const failure = await tryStep(this.#parts, signal, async (limited) => {
      let remains = '';
      const partition = await scrubAlerts([...this.ids].join(), limited).catch((error: unknown) => {
        if (!isLogboomError(error, 'UNIMPLEMENTED')) throw error;
        remains =
          'If there are alerts, their files may have text of the records: their leader runs an older release. Purge after the upgrade.';
        return undefined;
      });
      limited.throwIfAborted();
      this.#alerts = { partition, remains };
      if (partition === undefined) return;
      this.#partitions.add(partition);
      // LSNs from an earlier round lie before the compaction of the alerts.
      this.#lsns.delete(partition);
    });
    return failure === undefined ? '' : `The alerts cannot be checked for its text yet: ${failure}.`;
  }

  async #advance(id: PartitionId, signal: AbortSignal): Promise<string> {
    let sentence = '';
    const failure = await tryStep(this.#parts, signal, async (limited) => {
      const { isDone, waitsFor, ...lsns } = await this.#steps.advance(id, this.#lsns.get(id) ?? {}, limited);
      limited.throwIfAborted();
      this.#lsns.set(id, lsns);
      if (!isDone) sentence = `Partition ${id}: ${waitsFor}`;
    });
    return failure === undefined ? sentence : `Partition ${id} does not answer: ${failure}.`;
  }

  async #purgeVersions(id: PartitionId, signal: AbortSignal): Promise<string> {
    let sentence = '';
    const failure = await tryStep(this.#parts, signal, async (limited) => {
      const { isDone, waitsFor, remains } = await this.#steps.purgeVersions(id, this.#lsns.get(id) ?? {}, limited);
      const unchecked = `If the repository is a bucket with versions, old ones of partition ${id} may have the records: its leader runs an older release.`;
      if (isDone) this.#remains.set(id, remains ?? unchecked);
      else sentence = `Partition ${id}: ${waitsFor}`;
    });
    return failure === undefined ? sentence : `Partition ${id} does not answer: ${failure}.`;
  }

  /** The absent nodes come first, because only they need an operator. */
  async #purgeNodes(signal: AbortSignal): Promise<string[]> {
    const lsns = [...this.#lsns.keys()].map((id) => [id, this.#finalLsn(id, 'purgeLsn')] as const);
    const nodes = [this.#parts.node, ...this.#parts.cluster.nodes.known];
    const answers = await inParallel(nodes, { width: callsAtOnce, signal }, async ({ id, name }, lane) => {
      const node = `Node ${id} (${name})`;
      let sentence = '';
      const failure = await tryStep(this.#parts, lane, async (limited) => {
        const { isDone, waitsFor, remains } = await this.#steps.purge(id, lsns, limited);
        this.#remainsOnNodes.set(id, remains ? `${node}: ${remains}` : '');
        if (!isDone) sentence = `${node}: ${waitsFor}`;
      });
      if (failure === undefined) return { id, isAbsent: false, sentence };
      // A node can be removed only if the others can take its replicas, but it can always be replaced.
      const advice = `Start it, or destroy its disk, start it with an empty one and run \`logboom cluster replace ${id}\`.`;
      return {
        id,
        isAbsent: true,
        sentence: `${node} is away, and may still have the records (${failure}). ${advice}`,
      };
    });
    const absent = answers.filter(({ isAbsent }) => isAbsent);
    const others = answers.filter(({ isAbsent }) => !isAbsent).map(({ sentence }) => sentence);
    this.absent = absent.map(({ id }) => id);
    this.awaitsOnlyAbsent = absent.length > 0 && others.every((sentence) => sentence === '');
    return [...absent.map(({ sentence }) => sentence), ...others];
  }
}
