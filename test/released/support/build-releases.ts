/** Global setup: builds the releases once. Test files that run side by side would each do it. */
import { buildOf } from './history.js';
import { releaseWithOldIndex, upgradedReleases } from './releases.js';

export default async function buildReleases(): Promise<void> {
  for (const { commit } of [...upgradedReleases, releaseWithOldIndex]) await buildOf(commit);
}
