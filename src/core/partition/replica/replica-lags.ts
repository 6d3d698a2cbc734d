/** Measures how far replicas are behind, from one sample a second, so that appends pay nothing for it. */
import { SingleFlight, type BackgroundJobs } from '../../../lib/async/background-jobs.js';
import { asLsn, type Lsn, type ReplicaId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import type { ProgressStatus, RaftEntry, RaftStatus } from '../../raft/types.js';
import type { SnapshotProgress } from '../../snapshot/index.js';
import type { PartitionLog } from '../../wal/index.js';
import { isMachineCommand } from '../common/partition-command.js';
import type { ReplicaLag } from '../common/types.js';

const historyMs = 30_000;
/** Large entries arrive in steps, so a shorter time shows no trend. */
const trendMsMin = 10_000;
const readBytesMax = 16 << 10;

interface Sample {
  readonly atMs: number;
  readonly value: number;
}

interface Follower {
  state: ProgressStatus['state'];
  readonly backlog: Sample[];
  /** The leader's timestamp of the first command after an LSN. */
  oldest: { readonly afterLsn: Lsn; readonly unixMs: number } | undefined;
  readonly reading: SingleFlight;
}

export interface ReplicaLagsParts {
  readonly clock: Clock;
  readonly log: Pick<PartitionLog, 'oldestLsn' | 'read' | 'bytesAfter'>;
  readonly machine: Pick<StateMachine<unknown>, 'timeOf'>;
  readonly archivedLsn: () => Lsn;
  readonly jobs: BackgroundJobs;
}

export class ReplicaLags {
  /** A leader has the lag of each follower, and a replica that fetches a snapshot has what is left of that. */
  latest: readonly ReplicaLag[] = [];
  readonly #parts: ReplicaLagsParts;
  readonly #commits: Sample[] = [];
  readonly #snapshotBacklog: Sample[] = [];
  #followers = new Map<ReplicaId, Follower>();

  constructor(parts: ReplicaLagsParts) {
    this.#parts = parts;
  }

  sample({ id, role, commit, progress }: RaftStatus, fetching: SnapshotProgress | undefined): void {
    const { clock, jobs } = this.#parts;
    const atMs = clock.monotonicMs();
    // A follower may learn of a commit long after it.
    if (role === 'leader') record(this.#commits, { atMs, value: commit });
    else this.#commits.length = 0;
    const known = this.#followers;
    this.#followers = new Map();
    const lags = progress
      .filter(({ replica }) => replica !== id)
      .map((shown) => {
        const follower = known.get(shown.replica) ?? {
          state: shown.state,
          backlog: [],
          oldest: undefined,
          reading: new SingleFlight(jobs),
        };
        this.#followers.set(shown.replica, follower);
        return this.#lagOf(follower, shown, commit, atMs);
      });
    if (fetching === undefined) this.#snapshotBacklog.length = 0;
    else {
      const bytes = Math.max(0, fetching.bytesTotal - fetching.bytesDone);
      record(this.#snapshotBacklog, { atMs, value: bytes });
      lags.push({ replicaId: id, ageMs: 0, bytes, gainBytesPerSecond: gainOf(this.#snapshotBacklog) });
    }
    this.latest = lags;
  }

  #lagOf(follower: Follower, { replica, state, match, next }: ProgressStatus, commit: Lsn, atMs: number): ReplicaLag {
    // A new leader knows no match yet. It then counts only what the follower certainly lacks.
    const storedLsn = state === 'probe' ? asLsn(next - 1) : match;
    const { log, archivedLsn } = this.#parts;
    const bytes = log.bytesAfter(state === 'snapshot' ? asLsn(Math.max(next - 1, archivedLsn())) : storedLsn, commit);
    // An outage says nothing about the pace after it, and entries that a snapshot replaces were not caught up.
    if (state === 'probe' || state !== follower.state) follower.backlog.length = 0;
    follower.state = state;
    record(follower.backlog, { atMs, value: bytes });
    const ageMs = Math.round(this.#ageAfter(follower, storedLsn, atMs));
    return { replicaId: replica, ageMs, bytes, gainBytesPerSecond: gainOf(follower.backlog) };
  }

  /**
   * The age counts from the commit, because an entry that has waited for a full link is late on every replica. Only an
   * entry that is older than the samples is read from the log, for its timestamp.
   */
  #ageAfter(follower: Follower, storedLsn: Lsn, nowMs: number): number {
    const committed = this.#commits.find(({ value }) => value > storedLsn);
    const sampledMs = nowMs - (committed?.atMs ?? nowMs);
    if (committed !== this.#commits[0]) {
      follower.oldest = undefined;
      return sampledMs;
    }
    const wallMs = this.#parts.clock.wallMs();
    if (follower.oldest?.afterLsn !== storedLsn)
      void follower.reading.run(() => this.#readOldest(follower, storedLsn, wallMs - sampledMs));
    return Math.max(sampledMs, wallMs - (follower.oldest?.unixMs ?? wallMs));
  }

  /** @param sampledUnixMs stands in for the timestamp if the log has no command left, so that the age still grows */
  async #readOldest(follower: Follower, afterLsn: Lsn, sampledUnixMs: number): Promise<void> {
    const { log, machine } = this.#parts;
    let command: RaftEntry | undefined;
    for (let from = Math.max(afterLsn + 1, log.oldestLsn); command === undefined;) {
      // Replication reads the same entries, and reports it if that fails.
      const entries = await log.read(asLsn(from), asLsn(Number.MAX_SAFE_INTEGER), readBytesMax).catch(() => []);
      if (entries.length === 0) break;
      command = entries.find(isMachineCommand);
      from += entries.length;
    }
    follower.oldest = { afterLsn, unixMs: (command && machine.timeOf?.(command.data)) ?? sampledUnixMs };
  }
}

function record(samples: Sample[], sample: Sample): void {
  samples.push(sample);
  while ((samples[1]?.atMs ?? Infinity) <= sample.atMs - historyMs) samples.shift();
}

/** The gain counts from the backlog's peak, so that a burst that has ended does not hide the progress since. */
function gainOf(backlog: readonly Sample[]): number | undefined {
  const last = backlog.at(-1) as Sample;
  const earlier = backlog.filter(({ atMs }) => atMs <= last.atMs - trendMsMin);
  if (earlier.length === 0) return undefined;
  const peak = earlier.reduce((highest, sample) => (sample.value > highest.value ? sample : highest));
  return (1000 * (peak.value - last.value)) / (last.atMs - peak.atMs);
}
