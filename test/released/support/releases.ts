/** The pinned releases. Each has a folder in testdata/, named after its commit. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { supportedFeatureLevel } from '../../../src/core/metadata/feature-level.js';
import { isSoak, rounds } from '../../support/rounds.js';

export interface Release {
  readonly version: string;
  readonly commit: string;
  readonly featureLevel: number;
}

/** The oldest comes first. */
export const releases: readonly Release[] = [
  { version: '0.1.0', commit: '718a50a', featureLevel: 1 },
  { version: '0.2.0', commit: 'b7b91147', featureLevel: 2 },
  { version: '0.3.0', commit: '480e0bbe', featureLevel: 3 },
  { version: '0.4.0', commit: 'f3db0a4e', featureLevel: 4 },
  { version: '0.5.0', commit: '63e711e3', featureLevel: 5 },
];

/** Only this release writes segments of derived version 1, which later ones reindex. */
export const releaseWithOldIndex: Release = releases.find(({ version }) => version === '0.3.0')!;

/** Only this release can search by derived version 2, and by no later one. */
export const releaseWithoutIds: Release = releases.find(({ version }) => version === '0.4.0')!;

const newestOfLowerLevel = releases.findLastIndex(({ featureLevel }) => featureLevel < supportedFeatureLevel);

/** The rolling upgrades begin at these. CI has the newest release, and one whose feature level rises under the load. */
export const upgradedReleases: readonly Release[] = rounds(releases.slice(newestOfLowerLevel), releases);

/**
 * Whether this run also restores the repositories of the release's further fixtures. CI opens the data directories of all fixtures,
 * and restores one repository of every release.
 */
export const restoresAll = (release: Release): boolean => isSoak || release === releases.at(-1);

/** Whether the release has more than streams: topics, search, groups, exports, the agent, and the HTTP and Kafka listeners. */
export const hasServices = ({ featureLevel }: Release): boolean => featureLevel >= 2;

/** Whether the release has sealed history and the features that came with it: erasure, alerts, limits, patterns and journald. */
export const hasSealing = ({ featureLevel }: Release): boolean => featureLevel >= 3;

/** Whether the release has forks and the features that came with them: merging, reindexing, paged snapshots and declared losses. */
export const hasForks = ({ featureLevel }: Release): boolean => featureLevel >= 4;

/** Whether the release has sign-in and the features that came with it: stored tokens, dashboards, ingest and recording rules. */
export const hasSignIn = ({ featureLevel }: Release): boolean => featureLevel >= 4;

/** Whether the release has topics that grow and the features that came with them: recovery, protection, silences and survivors. */
export const hasGrowth = ({ featureLevel }: Release): boolean => featureLevel >= 5;

export const pinnedFile = ({ commit }: Release, name: string): string =>
  path.resolve(import.meta.dirname, '../testdata', commit, name);

export const pinnedFacts = (release: Release, list: 'declared' | 'session' | 'services' | 'secured'): string[] =>
  readFileSync(pinnedFile(release, `surface-${list}.txt`), 'utf8')
    .trimEnd()
    .split('\n');
