/**
 * The cluster state in memory, in two versions: as applied, and as published to readers. Readers see a change only
 * after the next `publish`, because until then its effects are not in the store.
 */
import { assert } from '../../../lib/base/assert.js';
import { areEqualBytes } from '../../../lib/base/bytes.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { StateTransaction } from '../../../lib/base/state-machine.js';
import { clusterKey, nodeKey, partitionKey, settingKey, slotsKey } from './keys.js';
import type { ClusterRecord, ClusterState, NodeView, PartitionView, SettingView } from './types.js';
import { encodeClusterRecord, encodeNode, encodePartition, encodeSetting, encodeSlots } from './values.js';

export interface TableContents {
  cluster: ClusterRecord | undefined;
  slots: Uint16Array;
  readonly nodes: Map<NodeId, NodeView>;
  readonly partitions: Map<PartitionId, PartitionView>;
  readonly settings: Map<string, SettingView>;
}

export const emptyContents = (): TableContents => ({
  cluster: undefined,
  slots: new Uint16Array(0),
  nodes: new Map(),
  partitions: new Map(),
  settings: new Map(),
});

export class ClusterTable {
  #contents = emptyContents();
  #published: ClusterState | undefined;
  #isDirty = false;

  get contents(): TableContents {
    return this.#contents;
  }

  get published(): ClusterState | undefined {
    return this.#published;
  }

  /** Installs loaded contents. Readers see them at once, and the next `publish` reports a change. */
  replace(contents: TableContents): void {
    this.#contents = contents;
    this.#show();
    this.#isDirty = true;
  }

  /** Makes applied changes visible to readers. Returns whether there were any. */
  publish(): boolean {
    const isNew = this.#isDirty;
    if (isNew) this.#show();
    this.#isDirty = false;
    return isNew;
  }

  /** Writes a command's changes under the next table version. */
  commit(draft: TableDraft, timeMs: number, transaction: StateTransaction): void {
    const { cluster, nodes, partitions, settings, slots } = draft.changes;
    assert(cluster !== undefined, () => 'a change of a cluster that was not initialized');
    for (const [id, node] of nodes) {
      this.#contents.nodes.set(id, node);
      transaction.putIndex(nodeKey(id), encodeNode(node));
    }
    for (const [id, partition] of partitions) {
      this.#contents.partitions.set(id, partition);
      transaction.putIndex(partitionKey(id), encodePartition(partition));
    }
    for (const [name, setting] of settings) {
      if (setting === undefined) {
        this.#contents.settings.delete(name);
        transaction.deleteIndex(settingKey(name));
      } else {
        this.#contents.settings.set(name, setting);
        transaction.putIndex(settingKey(name), encodeSetting(setting));
      }
    }
    if (slots !== undefined) {
      this.#contents.slots = slots;
      transaction.putIndex(slotsKey, encodeSlots(slots));
    }
    this.#contents.cluster = { ...cluster, entryTimeMs: timeMs, tableVersion: draft.nextVersion };
    transaction.putIndex(clusterKey, encodeClusterRecord(this.#contents.cluster));
    this.#isDirty = true;
  }

  #show(): void {
    const { cluster, nodes, partitions, settings, slots } = this.#contents;
    this.#published =
      cluster === undefined
        ? undefined
        : {
            ...cluster,
            nodes: sortedMap(nodes),
            partitions: sortedMap(partitions),
            settings: sortedMap(settings),
            slots,
          };
  }
}

/**
 * One command's view of the table, with its pending changes. Nothing is written until the command has succeeded, so a
 * rejected command changes nothing, however far it got. Putting an identical value does not count as a change.
 */
export class TableDraft {
  /** The table version of everything that this command changes. */
  readonly nextVersion: number;
  readonly #contents: TableContents;
  readonly #changes: TableChanges;
  #hasChanged = false;

  constructor(contents: TableContents) {
    this.#contents = contents;
    this.nextVersion = (contents.cluster?.tableVersion ?? 0) + 1;
    this.#changes = {
      cluster: contents.cluster,
      nodes: new Map(),
      partitions: new Map(),
      settings: new Map(),
      slots: undefined,
    };
  }

  get changes(): TableChanges {
    return this.#changes;
  }

  get hasChanged(): boolean {
    return this.#hasChanged;
  }

  /** Returns undefined until the cluster is initialized. */
  get cluster(): ClusterRecord | undefined {
    return this.#changes.cluster;
  }

  node(id: number): NodeView | undefined {
    return this.#changes.nodes.get(id as NodeId) ?? this.#contents.nodes.get(id as NodeId);
  }

  partition(id: number): PartitionView | undefined {
    return this.#changes.partitions.get(id as PartitionId) ?? this.#contents.partitions.get(id as PartitionId);
  }

  /** Returns the nodes in id order, because apply must iterate in the same order after a restart. */
  nodes(): readonly NodeView[] {
    return [...sortedMap(new Map([...this.#contents.nodes, ...this.#changes.nodes])).values()];
  }

  /** Returns the partitions in id order. */
  partitions(): readonly PartitionView[] {
    return [...sortedMap(new Map([...this.#contents.partitions, ...this.#changes.partitions])).values()];
  }

  get settings(): ReadonlyMap<string, SettingView> {
    const merged = new Map(this.#contents.settings);
    for (const [name, setting] of this.#changes.settings) {
      if (setting === undefined) merged.delete(name);
      else merged.set(name, setting);
    }
    return merged;
  }

  putCluster(record: ClusterRecord): void {
    const previous = this.#changes.cluster;
    if (previous !== undefined && areEqualBytes(encodeClusterRecord(record), encodeClusterRecord(previous))) return;
    this.#changes.cluster = record;
    this.#hasChanged = true;
  }

  putNode(node: NodeView): void {
    const previous = this.node(node.id);
    if (previous && areEqualBytes(encodeNode({ ...node, version: previous.version }), encodeNode(previous))) return;
    this.#changes.nodes.set(node.id, { ...node, version: this.nextVersion });
    this.#hasChanged = true;
  }

  putPartition(partition: PartitionView): void {
    const previous = this.partition(partition.id);
    if (
      previous &&
      areEqualBytes(encodePartition({ ...partition, version: previous.version }), encodePartition(previous))
    ) {
      return;
    }
    this.#changes.partitions.set(partition.id, { ...partition, version: this.nextVersion });
    this.#hasChanged = true;
  }

  /** An undefined `value` resets the setting to its default. */
  putSetting(name: string, value: string | undefined): void {
    if (this.settings.get(name)?.value === value) return;
    this.#changes.settings.set(name, value === undefined ? undefined : { name, value, version: this.nextVersion });
    this.#hasChanged = true;
  }

  putSlots(slots: Uint16Array): void {
    this.#changes.slots = slots;
    this.#hasChanged = true;
  }
}

interface TableChanges {
  cluster: ClusterRecord | undefined;
  readonly nodes: Map<NodeId, NodeView>;
  readonly partitions: Map<PartitionId, PartitionView>;
  readonly settings: Map<string, SettingView | undefined>;
  slots: Uint16Array | undefined;
}

/** Sorts numeric keys in ascending order, and string keys by UTF-16 code units. */
function sortedMap<Key extends number | string, Value>(map: ReadonlyMap<Key, Value>): Map<Key, Value> {
  return new Map([...map].sort(([one], [other]) => (one < other ? -1 : one > other ? 1 : 0)));
}
