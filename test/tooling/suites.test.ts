import { readFileSync } from 'node:fs';
import picomatch from 'picomatch';
import { expect, test, vi } from 'vitest';
import { profiles } from '../../cluster-sim/plan.js';
import { againSealed, onlyInSoak, projects, quickExamples, slow, testFiles } from '../suites.js';

async function soakParts(seed: number) {
  vi.stubEnv('LOGBOOM_TEST_SEED', String(seed));
  const module = new URL(`../../scripts/soak-parts.mjs?seed=${seed}`, import.meta.url).href;
  const { parts } = (await import(module)) as { parts: Record<string, { commands: string[]; services?: string[] }> };
  return Object.values(parts);
}

const servicesOf = (file: string) =>
  [...readFileSync(file, 'utf8').matchAll(/(?:installedProgram|shouldRunWith)\('(\w+)'\)/g)].map((match) => match[1]!);

test('every pattern matches a file', () => {
  const alternatives = (pattern: string): string[] => {
    const [braces, list] = /\{([^{}]*)\}/.exec(pattern) ?? [];
    return list?.split(',').flatMap((each) => alternatives(pattern.replace(braces!, each))) ?? [pattern];
  };
  const patterns = [
    ...Object.values({ ...projects, ...againSealed }).flat(),
    ...onlyInSoak,
    ...quickExamples,
    ...slow,
  ].flatMap(alternatives);
  expect(patterns.filter((pattern) => !testFiles.some(({ name }) => picomatch.isMatch(name, pattern)))).toEqual([]);
});

test('a part of the soak runs each of its files, and has the programs for it', async () => {
  const parts = await soakParts(1);
  const orphans = testFiles.filter(
    ({ file, project, suites }) =>
      suites.includes('soak') &&
      !parts.some(
        ({ commands, services = [] }) =>
          commands.some((command) => `${command} `.includes(`--project ${project} `)) &&
          servicesOf(file).every((service) => services.includes(service)),
      ),
  );
  expect(orphans).toEqual([]);
});

test('CI has the programs for each file that the soak leaves out', () => {
  const installed = readFileSync('.ci/services', 'utf8').split('\n');
  const needed = testFiles.filter(({ suites }) => !suites.includes('soak')).flatMap(({ file }) => servicesOf(file));
  expect(installed).toEqual(expect.arrayContaining(needed));
});

test('no file that CI leaves out has a case that the soak skips', () => {
  const outsideCi = testFiles.filter(({ suites }) => suites.join() === 'soak');
  expect(outsideCi.filter(({ file }) => /skipIf\(isSoak|!isSoak/.test(readFileSync(file, 'utf8')))).toEqual([]);
});

test.each([
  ['trimming against S3', 'integration/snapshots/snapshots-s3.long'],
  ['bootstrap from a snapshot', 'integration/snapshots/snapshots.long'],
  ['bootstrap from a peer', 'integration/snapshots/peer-snapshots.long'],
  ['kills at the steps of a snapshot', 'integration/snapshots/snapshot-steps.long'],
  ['a damaged snapshot', 'integration/snapshots/damaged-snapshots.long'],
  ['restore of a whole cluster', 'integration/snapshots/restore.long'],
  ['replacing a node', 'integration/cluster/membership.long'],
  ['a rolling upgrade from the last release', 'released/rolling-upgrade.long'],
])('CI keeps its test of %s', (_, wanted) => {
  expect(testFiles.find(({ name }) => name === wanted)?.suites).toContain('rest');
});

test('the soak runs every profile of the simulator from the seed that it drew', async () => {
  const commands = (await soakParts(5000)).flatMap((part) => part.commands).join('\n');
  for (const profile of profiles) expect(commands).toContain(`--profile ${profile} --seeds 5000..`);
});
