/** What to do about each thing that holds the trimming of a log. */
import type { TrimHoldCode } from '../../partition/index.js';
import type { Cause, Node, Replica } from '../../proto/generated/logboom/v1/cluster.js';

export interface HeldReason {
  /** The code of the hold; OTHER where there is none. */
  readonly kind: string;
  /** As the server says it. */
  readonly reason: string;
  /** Empty when there is nothing to do. */
  readonly action: string;
  readonly details: Cause['details'];
}

const untilThen = 'Until then the log grows.';

const actions: ReadonlyMap<string, string> = new Map(
  Object.entries({
    NO_REPOSITORY:
      'Set snapshots.repository on every node to one place that all of them see, such as s3://BUCKET/PREFIX or a shared ' +
      'directory, and restart them one after another; see docs/snapshots.md.',
    NO_SNAPSHOT:
      'Take one with `logboom snapshot create`, or wait until one is due (snapshots.logBytes, snapshots.maxAgeMs).',
    SNAPSHOT_UNDER_WAY: 'Wait for it: trimming goes on by itself when it is archived.',
    SNAPSHOT_FAILED: `Remove the cause; it is tried again by itself, or at once with \`logboom snapshot create\`. ${untilThen}`,
    SNAPSHOT_NOT_READABLE:
      'If the repository is well again this passes by itself. If objects of it are lost, take another snapshot with ' +
      '`logboom snapshot create`: the log still has what it needs.',
    NOT_COMMITTED:
      'It is tried again by itself. If this stays, see `logboom cluster status` for what keeps appends waiting.',
    REPOSITORY_NOT_PROVED:
      'Is that node up, and is its snapshots.repository the same place as the others’? Directories of the same name on ' +
      'different machines are not. Its log says whether it reaches the repository.',
    BOOTSTRAP:
      'Wait for it: it needs the log from its snapshot on. Trimming goes on after trim.bootstrapHoldMs, or after twice ' +
      'that for each import that came too late.',
    MARGIN: 'Nothing: so it is configured. Lower trim.marginEntries to keep less.',
    DELAY: 'Nothing: it passes by itself, and is so configured. Lower trim.delayMs to trim sooner.',
    REPLICA_BEHIND:
      'Nothing: it trims its own log when its store has flushed so far. If it stays, its disk is too slow or full.',
    MODE_NONE: 'So it is configured: set trim.mode to auto to have the log trimmed.',
    SECOND_NODE:
      'What is missing is the repository: set snapshots.repository on every node to one place that all of them see, leave ' +
      'trim.mode out, and restart them one after another; see docs/snapshots.md.',
    REPOSITORY_PROBLEM:
      'See docs/object-storage.md for what the repository needs. It is tried again by itself, and the log of the node says ' +
      `when it was reached. ${untilThen}`,
  } satisfies Record<TrimHoldCode, string>),
);

/** A server of the first release tells its holds in words only. */
const lacksCodes = (holds: readonly Cause[], text: string): boolean => holds.length === 0 && text !== '';

/** @param text the same holds in words */
export function explainHolds(holds: readonly Cause[], text: string): HeldReason[] {
  if (lacksCodes(holds, text)) {
    const action =
      'The node that was asked, or the one that leads, runs an older release and sends no code for this: see docs/snapshots.md.';
    return [{ kind: 'OTHER', reason: text, action, details: {} }];
  }
  return holds.map(({ code, message, details }) => ({
    kind: code,
    reason: message,
    action: actions.get(code) ?? '',
    details,
  }));
}

/** Which nodes lead without a repository; undefined where that may well be all of them. */
export function withoutRepository(
  nodes: readonly Node[],
  leaders: readonly (Replica | undefined)[],
): ReadonlyMap<number, string> | undefined {
  const lacking = new Set(
    leaders.flatMap((leader) =>
      leader?.trimHolds.some(({ code }) => code === 'NO_REPOSITORY') ? [leader.nodeId] : [],
    ),
  );
  // Of nodes that lead nothing, or send no codes, it is not known whether they have one.
  const leading = new Set(
    leaders.flatMap((leader) =>
      leader === undefined || lacksCodes(leader.trimHolds, leader.trimHeldBecause) ? [] : [leader.nodeId],
    ),
  );
  if (lacking.size >= leading.size) return undefined;
  return new Map(nodes.filter(({ id }) => lacking.has(id)).map(({ id, name }) => [id, `node ${id} (${name})`]));
}

/** The server that says so means itself: it knows nothing of what others have configured. */
export function naming(held: HeldReason, node: string | undefined): HeldReason {
  if (held.kind !== 'NO_REPOSITORY' || node === undefined) return held;
  return {
    ...held,
    reason: `no snapshot repository is configured on ${node}, which leads`,
    action: `Set snapshots.repository on ${node} to the one place that all nodes see, and restart it; see docs/snapshots.md.`,
  };
}
