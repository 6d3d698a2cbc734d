/** The advice for each reason that holds back the trimming of a log. */
import type { TrimHoldCode } from '../../../core/partition/index.js';
import type { Cause, Node, Replica } from '../../../lib/proto/generated/logboom/v1/cluster.js';

export interface HeldReason {
  /** The code of the hold; OTHER where there is none. */
  readonly kind: string;
  /** The reason in the server's words. */
  readonly reason: string;
  /** The action is empty when there is nothing to do. */
  readonly action: string;
  readonly details: Cause['details'];
}

const untilThen = 'Until then the log grows.';

const actions: ReadonlyMap<string, string> = new Map(
  Object.entries({
    NO_REPOSITORY:
      'Set snapshots.repository on every node to one location that all nodes can access, such as s3://BUCKET/PREFIX or a shared ' +
      'directory, and restart them one after another; see docs/operate/snapshots.md.',
    NO_SNAPSHOT:
      'Take a snapshot with `logboom snapshot create --all`, or wait until one is due (snapshots.logBytes, snapshots.maxAgeMs).',
    SNAPSHOT_UNDER_WAY: 'Nothing to do: trimming resumes when the snapshot is archived.',
    SNAPSHOT_FAILED: `Fix the cause. The snapshot is retried automatically; \`logboom snapshot create --all\` retries now. ${untilThen}`,
    SNAPSHOT_NOT_READABLE:
      'Trimming resumes when the repository is readable again. If objects were lost, take another snapshot with ' +
      '`logboom snapshot create --all`: the Raft log still has the entries that it needs.',
    NOT_COMMITTED:
      'The commit is retried automatically. If this persists, see `logboom cluster status` for what blocks appends.',
    REPOSITORY_NOT_PROVED:
      'Check that the node is up, and that its snapshots.repository is the same storage as on the other nodes. Local directories on ' +
      'different machines are not, even with the same path. The node’s log says whether it can reach the repository.',
    BOOTSTRAP:
      'Wait: the replica needs the entries that follow its snapshot. Trimming resumes after trim.bootstrapHoldMs at the latest. ' +
      'That limit doubles each time the replica needs another snapshot because the log was trimmed meanwhile.',
    MARGIN: 'Nothing to do: this is the configured margin. Lower trim.marginEntries to keep fewer entries.',
    DELAY: 'Nothing to do: this is the configured delay. Lower trim.delayMs to trim sooner.',
    REPLICA_BEHIND:
      'Nothing to do: the replica trims its log once its state store has flushed that far. If this persists, its disk is too slow or full.',
    MODE_NONE: 'Trimming is turned off. Set trim.mode to auto to turn it on.',
    SECOND_NODE:
      'A cluster needs a snapshot repository to trim. Set snapshots.repository on every node to one location that all nodes can access, leave ' +
      'trim.mode out, and restart them one after another; see docs/operate/snapshots.md.',
    REPOSITORY_PROBLEM:
      'Do what `logboom status` advises for the repository; docs/operate/object-storage.md has its requirements. The node ' +
      `retries automatically. ${untilThen}`,
  } satisfies Record<TrimHoldCode, string>),
);

/** A server of the first release reports its holds in words only. */
const lacksCodes = (holds: readonly Cause[], text: string): boolean => holds.length === 0 && text !== '';

/** @param text the same holds in words */
export function explainHolds(holds: readonly Cause[], text: string): HeldReason[] {
  if (lacksCodes(holds, text)) {
    const action =
      'The contacted node or the leader runs an older release, which sends no code for this cause; see docs/operate/snapshots.md.';
    return [{ kind: 'OTHER', reason: text, action, details: {} }];
  }
  return holds.map(({ code, message, details }) => ({
    kind: code,
    reason: message,
    action: actions.get(code) ?? '',
    details,
  }));
}

/** Completes the advice for a single node, where `snapshot create --all` leaves out the metadata partition. */
export function onSingleNode(held: HeldReason): HeldReason {
  if (held.kind !== 'NO_SNAPSHOT') return held;
  return { ...held, action: `${held.action} The metadata takes \`logboom snapshot create 0\`.` };
}

/** Returns the nodes that lead without a repository, or undefined if that may be all of them. */
export function withoutRepository(
  nodes: readonly Node[],
  leaders: readonly (Replica | undefined)[],
): ReadonlyMap<number, string> | undefined {
  const lacking = new Set(
    leaders.flatMap((leader) =>
      leader?.trimHolds.some(({ code }) => code === 'NO_REPOSITORY') ? [leader.nodeId] : [],
    ),
  );
  // We cannot tell whether a node has one when it leads nothing, or sends no codes.
  const leading = new Set(
    leaders.flatMap((leader) =>
      leader === undefined || lacksCodes(leader.trimHolds, leader.trimHeldBecause) ? [] : [leader.nodeId],
    ),
  );
  if (lacking.size >= leading.size) return undefined;
  return new Map(nodes.filter(({ id }) => lacking.has(id)).map(({ id, name }) => [id, `node ${id} (${name})`]));
}

/**
 * Names the node in a NO_REPOSITORY hold. A server reports that hold about itself, without knowing the settings of the
 * others.
 */
export function naming(held: HeldReason, node: string | undefined): HeldReason {
  if (held.kind !== 'NO_REPOSITORY' || node === undefined) return held;
  return {
    ...held,
    reason: `no snapshot repository is configured on ${node}, which leads`,
    action: `Set snapshots.repository on ${node} to the location that the other nodes use, and restart it; see docs/operate/snapshots.md.`,
  };
}
