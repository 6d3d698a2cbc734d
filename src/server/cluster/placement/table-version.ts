/**
 * Nodes and clients take only tables with a higher version than they have. If the metadata has lost committed entries, the
 * node that still had them spreads a table which is ahead of the leader's, and the leader's changes would reach nobody.
 */
import { clusterSettings, type ClusterState } from '../../../core/metadata/index.js';
import type { MetadataProposals } from '../common/metadata-proposals.js';

const name = 'leader-return-delay-ms';

/** Raises the version of the leader's table above `seenVersion`, unless it only seemed to be behind. */
export async function overtakeVersion(
  proposals: Pick<MetadataProposals, 'propose'>,
  { settings }: ClusterState,
  seenVersion: number,
): Promise<void> {
  const set = async (value: string | undefined, expectedVersion?: number): Promise<number> =>
    (await proposals.propose({ type: 'set-setting', name, value, expectedVersion })).tableVersion;
  const current = settings.get(name);
  // This changes nothing, but its result reflects every committed entry.
  let version = await set(current?.value, current?.version ?? 0);
  if (version >= seenVersion) return;
  // Only a change raises the version, so a harmless delay moves by a millisecond and back.
  const moved = String(Math.abs(clusterSettings(settings).leaderReturnDelayMs - 1));
  while (version <= seenVersion) version = await set(current?.value, await set(moved));
}
