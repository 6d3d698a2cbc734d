/**
 * The one rule for whether a stream's records may be deleted. Each deleter works out what is due, and asks here before it
 * proposes anything. Apply does not ask, because old entries must keep their results. It only settles races with a protection
 * or an append.
 */
import { sixthFeatureLevel } from '../../lib/base/feature-level.js';
import { isSystemStream, ownTopicMark, stateStreamOf } from '../../lib/base/shards.js';
import { systemTopics } from '../../lib/base/system-topics.js';
import { isTiered, type TopicSettings } from '../../lib/base/topic-settings.js';
import type { ReadableSegments } from '../partition/index.js';
import { isRecovering, type StreamsStateMachine, type StreamView } from '../streams/index.js';

/** A fact that is left out keeps nothing, so a deleter can ask with the cheap facts before it fetches the others. */
export interface DeletionFacts {
  readonly name: string;
  readonly config?: TopicSettings | undefined;
  readonly fencingToken?: string;
  readonly isRecovering?: boolean;
  /** Whether a `replicatedState` has a stream for its snapshots of this one. */
  readonly hasSnapshots?: boolean;
  /** Whether it is such a stream of snapshots. */
  readonly isSnapshots?: boolean;
  /** Whether the oldest records are only in the repository. */
  readonly isRemote?: boolean;
  /** Whether the time of `retention.afterRestoreMs` still runs for its records. */
  readonly isRestored?: boolean;
  /** Whether a group or an export reads it, with or without a hold. */
  readonly isConsumed?: boolean;
  /** The oldest record that a group or an export holds. Undefined means that there is no hold. */
  readonly heldFromSeq?: number | 'unknown' | undefined;
}

/** The names are part of the API, in `Stream.disk_share`. */
const keepers = {
  protected: ({ config }) => config?.protected,
  'keep-all': ({ config }) => config?.keepAll,
  state: ({ hasSnapshots }) => hasSnapshots,
  snapshots: ({ isSnapshots }) => isSnapshots,
  internal: ({ name, fencingToken }) => isSystemStream(name) || fencingToken === ownTopicMark,
  'own-retention': ({ name }) => systemTopics.has(name),
  // Records go from the front, so freeing local ones would cost all the history that is only in the repository.
  tiered: ({ config = {}, isRemote }) => isTiered(config) || isRemote,
  consumer: ({ isConsumed }) => isConsumed,
  hold: ({ heldFromSeq }) => typeof heldFromSeq === 'number',
  'unknown-holds': ({ heldFromSeq }) => heldFromSeq === 'unknown',
  restore: ({ isRestored }) => isRestored,
  recovery: (facts) => facts.isRecovering,
} satisfies Record<string, (facts: DeletionFacts) => boolean | undefined>;

export type Keeper = keyof typeof keepers;

/** These end by themselves. They come last in each list, so that the answer names a lasting reason if there is one. */
const temporary: readonly Keeper[] = ['unknown-holds', 'restore', 'recovery'];
const neededWhole: readonly Keeper[] = ['keep-all', 'state', 'snapshots'];

/** What keeps a whole stream from each deleter. */
const keepersOf = {
  retention: ['keep-all', ...temporary],
  // A state's stream is created before its mark, and the client creates that of the snapshots without limits.
  'default-retention': ['keep-all', 'own-retention'],
  'disk-share': ['protected', ...neededWhole, 'internal', 'tiered', 'hold', ...temporary],
  'empty-topic': ['protected', ...neededWhole, 'consumer', 'recovery'],
  // A state trims its own streams with this call.
  'delete-records': ['protected'],
  // One match would destroy a whole snapshot, so an erasure must name its stream.
  'unnamed-erasure': ['snapshots'],
} satisfies Record<string, readonly Keeper[]>;

export type Deleter = keyof typeof keepersOf;

export interface DeletionLimit {
  /** The records below this seq may be deleted. It is 0 if none may, and Infinity if all may. */
  readonly beforeSeq: number;
  /** Why the others may not. */
  readonly keptBy?: Keeper;
  readonly isTemporary?: boolean;
}

export function deletionLimit(deleter: Deleter, facts: DeletionFacts): DeletionLimit {
  const respected: readonly Keeper[] = keepersOf[deleter];
  const keptBy = respected.find((keeper) => keepers[keeper](facts));
  if (keptBy !== undefined) return { beforeSeq: 0, keptBy, isTemporary: temporary.includes(keptBy) };
  if (deleter === 'retention' && typeof facts.heldFromSeq === 'number')
    return { beforeSeq: facts.heldFromSeq, keptBy: 'hold', isTemporary: false };
  return { beforeSeq: Infinity };
}

export const mayDelete = (deleter: Deleter, facts: DeletionFacts): boolean =>
  deletionLimit(deleter, facts).beforeSeq > 0;

/** Returns the facts that a replica has in memory. */
export function deletionFactsOf(machine: StreamsStateMachine, stream: StreamView): DeletionFacts {
  const { name, config, fencingToken } = stream;
  const marks = { hasSnapshots: machine.hasSnapshotsOf(name), isSnapshots: machine.isSnapshots(name) };
  return { name, config, fencingToken, isRecovering: isRecovering(stream), ...marks };
}

/** A node of release 0.5.0 knows no states. While one may lead, neither the disk share nor an erasure can promise to spare them. */
const sparesStates = (featureLevel: number): boolean => featureLevel >= sixthFeatureLevel;

/** If the replica is not at hand or lacks the stream so far, the name decides, because an erasure reports what it leaves. */
export function erasureFactsOf(
  machine: StreamsStateMachine | undefined,
  name: string,
  featureLevel: number,
): DeletionFacts {
  if (!sparesStates(featureLevel)) return { name };
  return {
    name,
    isSnapshots: machine?.ownerOfName(name) ? machine.isSnapshots(name) : stateStreamOf(name) !== undefined,
  };
}

/** Returns all facts that exempt a stream from the disk share for good, except its holds. */
export function shareFactsOf(
  { machine, segments }: { readonly machine: StreamsStateMachine; readonly segments: ReadableSegments },
  stream: StreamView,
  featureLevel: number,
): DeletionFacts {
  const oldest = machine.segments.of(stream.id).at(0);
  const isRemote = oldest !== undefined && !oldest.isLost && segments.reads.isRemote(oldest);
  const facts = { ...deletionFactsOf(machine, stream), isRemote };
  return sparesStates(featureLevel) ? facts : { ...facts, hasSnapshots: false, isSnapshots: false };
}
