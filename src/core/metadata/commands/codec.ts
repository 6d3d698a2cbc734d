/** Encodes commands as log entries: the envelope of base/command-entry.ts and a msgpack header, with no payload. */
import { Packr } from 'msgpackr';
import { encodeEntry, splitEntry } from '../../../lib/base/command-entry.js';
import { firstFeatureLevel, requireFeatureLevel } from '../../../lib/base/feature-level.js';
import { newerCommand, readCommandHeader } from '../../../lib/base/header-reader.js';
import { refused, type ApplyContext, type CommandDefinition, type CommandVerdict } from './apply-context.js';
import type { MetadataCommand } from './commands.js';
import { drainNode } from './drain-node.js';
import { forkHistory } from './fork-history.js';
import { initializeCluster } from './initialize-cluster.js';
import { raiseFeatureLevel } from './raise-feature-level.js';
import { registerNode } from './register-node.js';
import { removeNode } from './remove-node.js';
import { replaceNode } from './replace-node.js';
import { replaceReplica } from './replace-replica.js';
import { replicaJoined } from './replica-joined.js';
import { replicaRemoved } from './replica-removed.js';
import { setPlacement } from './set-placement.js';
import { setRepository } from './set-repository.js';
import { setSetting } from './set-setting.js';
import { updateNode } from './update-node.js';

const packr = new Packr({ useRecords: false });

type CommandOf<Type extends MetadataCommand['type']> = Extract<MetadataCommand, { readonly type: Type }>;

const definitions: { readonly [Type in MetadataCommand['type']]: CommandDefinition<CommandOf<Type>> } = {
  'initialize-cluster': initializeCluster,
  'register-node': registerNode,
  'update-node': updateNode,
  'drain-node': drainNode,
  'remove-node': removeNode,
  'replace-node': replaceNode,
  'set-placement': setPlacement,
  'replace-replica': replaceReplica,
  'replica-joined': replicaJoined,
  'replica-removed': replicaRemoved,
  'set-setting': setSetting,
  'raise-feature-level': raiseFeatureLevel,
  'set-repository': setRepository,
  'fork-history': forkHistory,
};

const nothing = new Uint8Array(0);

/** A command with its leader's timestamp. */
export interface StampedCommand {
  readonly timeMs: number;
  readonly command: MetadataCommand;
}

/**
 * Encodes a command as a log entry to propose.
 *
 * @param stamp `timeMs`: the leader's wall time, rounded down. `featureLevel`: the cluster's; defaults to the first
 * @throws LogboomError FEATURE_LEVEL_UNSUPPORTED for a command that not every node can read yet
 */
export function encodeCommand(
  command: MetadataCommand,
  stamp: { readonly timeMs: number; readonly featureLevel?: number | undefined },
): Uint8Array {
  const definition = definitionOf(command);
  requireFeatureLevel(command.type, definition.sinceFeatureLevel, stamp.featureLevel ?? firstFeatureLevel);
  const timeMs = Math.max(0, Math.floor(stamp.timeMs));
  const header = packr.pack([definition.version, timeMs, ...definition.encode(command)]);
  return encodeEntry({ type: definition.type, header, payload: nothing });
}

/** @throws InvariantViolation: a committed entry cannot be skipped, so a replica that cannot decode it must stop */
export function decodeCommand(entry: Uint8Array): StampedCommand {
  const parts = splitEntry(entry);
  const definition = definitionsByType.get(parts.type);
  if (definition === undefined) throw newerCommand(parts.type);
  const header = readCommandHeader(packr, parts, definition);
  const timeMs = header.integer();
  const command = definition.decode(header);
  header.end();
  return { timeMs, command };
}

export function applyCommand(command: MetadataCommand, context: ApplyContext): CommandVerdict {
  if (context.draft.cluster === undefined && command.type !== 'initialize-cluster') {
    return refused('CLUSTER_NOT_FORMED', 'The cluster is not initialized yet.');
  }
  return definitionOf(command).apply(command, context);
}

const definitionsByType = new Map<number, CommandDefinition<MetadataCommand>>(
  Object.values(definitions).map((definition) => [definition.type, definition]),
);

/** Looks up the command's definition. The compiler cannot match its type to the command, so the type is widened. */
function definitionOf(command: MetadataCommand): CommandDefinition<MetadataCommand> {
  return definitions[command.type];
}
