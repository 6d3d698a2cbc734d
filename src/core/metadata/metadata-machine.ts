/** The state machine of partition 0: nodes, partitions and settings of the whole cluster. */
import { assert, InvariantViolation } from '../../lib/base/assert.js';
import { areEqualBytes } from '../../lib/base/bytes.js';
import { LogboomError } from '../../lib/base/errors.js';
import type { Lsn } from '../../lib/base/ids.js';
import { forEachEntry } from '../../lib/base/index-scan.js';
import { indexOnlyView } from '../../lib/base/state-machine.js';
import type { LogicalView, StateMachine, StateReader, StateTransaction } from '../../lib/base/state-machine.js';
import { ClusterTable, emptyContents, TableDraft, type TableContents } from './common/cluster-table.js';
import { applyCommand, decodeCommand } from './commands/codec.js';
import { clusterKey, Keyspace, nodeKey, partitionKey, settingKey, slotsKey } from './common/keys.js';
import { decodeClusterRecord, decodeNode, decodePartition, decodeSetting, decodeSlots } from './common/values.js';
import { supportedFeatureLevel } from './feature-level.js';
import type { AppliedResult, ClusterState, MetadataResult } from './common/types.js';

/** The only topic of `publish`: something in the table has changed. */
export const tableTopic = 0;

export interface MetadataMachineOptions {
  /** The highest feature level that this build supports. Tests of upgrades override it. */
  readonly supportedFeatureLevel?: number;
}

/**
 * Keeps everything in memory: a few hundred bytes per node and per partition.
 *
 * Invariant: apply depends only on the entry and on the table that earlier entries produced, and it iterates over nodes
 * and partitions in id order. So the same entries give the same writes and results, regardless of how they are grouped
 * and of restarts.
 */
export class MetadataMachine implements StateMachine<MetadataResult> {
  readonly #table = new ClusterTable();
  readonly #supportedFeatureLevel: number;
  #appliedLsn = 0;

  constructor(options: MetadataMachineOptions = {}) {
    this.#supportedFeatureLevel = options.supportedFeatureLevel ?? supportedFeatureLevel;
  }

  /** @throws LogboomError DATA_CORRUPT; FEATURE_LEVEL_UNSUPPORTED if the state needs a newer build */
  async load(reader: StateReader): Promise<void> {
    const contents = await loadContents(reader);
    const level = contents.cluster?.featureLevel ?? 0;
    if (level > this.#supportedFeatureLevel) {
      throw new LogboomError(
        'FEATURE_LEVEL_UNSUPPORTED',
        `The cluster runs at feature level ${level}; this build supports ${this.#supportedFeatureLevel}. Start a newer one.`,
        { facts: { feature_level: level, supported: this.#supportedFeatureLevel } },
      );
    }
    this.#table.replace(contents);
    this.#appliedLsn = reader.appliedLsn;
  }

  timeOf(entry: Uint8Array): number {
    return decodeCommand(entry).timeMs;
  }

  apply(lsn: Lsn, entry: Uint8Array, transaction: StateTransaction): MetadataResult {
    assert(lsn > this.#appliedLsn, () => `entry ${lsn} is applied after ${this.#appliedLsn}`);
    const { command, timeMs: stampedMs } = decodeCommand(entry);
    const draft = new TableDraft(this.#table.contents);
    const timeMs = Math.max(draft.cluster?.entryTimeMs ?? 0, stampedMs);
    const verdict = applyCommand(command, { lsn, timeMs, draft });
    if (verdict.type === 'accepted' && draft.hasChanged) {
      this.#requireSupported(draft.cluster?.featureLevel ?? 0);
      this.#table.commit(draft, timeMs, transaction);
    }
    this.#appliedLsn = lsn;
    if (verdict.type === 'refused') return verdict;
    return {
      type: 'applied',
      changed: draft.hasChanged,
      tableVersion: this.#table.contents.cluster?.tableVersion ?? 0,
      node: verdict.nodeId === undefined ? undefined : draft.node(verdict.nodeId),
      partition: verdict.partitionId === undefined ? undefined : draft.partition(verdict.partitionId),
    };
  }

  publish(): Iterable<number> {
    return this.#table.publish() ? [tableTopic] : [];
  }

  logicalView(): Promise<LogicalView> {
    return Promise.resolve(indexOnlyView);
  }

  /**
   * Returns the state as of the last `publish`, or undefined until the cluster is initialized. The state is immutable,
   * so a change produces a new object.
   */
  get state(): ClusterState | undefined {
    return this.#table.published;
  }

  /** This build would misread entries above its level. The check fails only if its node registered too high a level. */
  #requireSupported(level: number): void {
    if (level <= this.#supportedFeatureLevel) return;
    throw new InvariantViolation(
      `the cluster goes to feature level ${level}, this build supports ${this.#supportedFeatureLevel}`,
    );
  }
}

/**
 * Unwraps the result of a proposal.
 *
 * @throws LogboomError with the reason of a refusal
 */
export function expectApplied(result: MetadataResult): AppliedResult {
  if (result.type === 'refused') throw new LogboomError(result.reason, result.message, { facts: result.facts });
  return result;
}

/**
 * Loads the in-memory table from the state store.
 * @throws LogboomError DATA_CORRUPT
 */
async function loadContents(reader: StateReader): Promise<TableContents> {
  const contents = emptyContents();
  await forEachEntry(reader, Keyspace.node, ({ key, value }) => {
    const node = decodeNode(value);
    requireKey('node', key, nodeKey(node.id));
    contents.nodes.set(node.id, node);
  });
  await forEachEntry(reader, Keyspace.partition, ({ key, value }) => {
    const partition = decodePartition(value);
    requireKey('partition', key, partitionKey(partition.id));
    contents.partitions.set(partition.id, partition);
  });
  await forEachEntry(reader, Keyspace.setting, ({ key, value }) => {
    const setting = decodeSetting(value);
    requireKey('cluster setting', key, settingKey(setting.name));
    contents.settings.set(setting.name, setting);
  });
  const cluster = reader.getIndex(clusterKey);
  const slots = reader.getIndex(slotsKey);
  if (cluster !== undefined) contents.cluster = decodeClusterRecord(cluster);
  if (slots !== undefined) contents.slots = decodeSlots(slots);
  const isEmpty = contents.nodes.size === 0 && contents.partitions.size === 0 && slots === undefined;
  if ((cluster === undefined) !== isEmpty || (cluster === undefined) !== (slots === undefined)) {
    throw new LogboomError('DATA_CORRUPT', 'The stored cluster metadata is incomplete.');
  }
  return contents;
}

/** An intact value under the wrong key could make one entry exist twice. */
function requireKey(what: string, found: Uint8Array, expected: Uint8Array): void {
  if (areEqualBytes(found, expected)) return;
  throw new LogboomError('DATA_CORRUPT', `A ${what} is stored under the wrong key.`);
}
