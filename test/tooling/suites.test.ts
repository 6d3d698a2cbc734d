import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import picomatch from 'picomatch';
import { expect, test, vi } from 'vitest';
import { profiles } from '../../cluster-sim/plan.js';
import {
  againSealed,
  inBothSuites,
  notInQuick,
  onlyInSoak,
  onRealDisk,
  projects,
  quickExamples,
  testFiles,
} from '../suites.js';

async function soakParts(seed: number) {
  vi.stubEnv('LOGBOOM_TEST_SEED', String(seed));
  const module = new URL(`../../scripts/soak-parts.mjs?seed=${seed}`, import.meta.url).href;
  const { parts } = (await import(module)) as { parts: Record<string, { commands: string[]; services?: string[] }> };
  return Object.values(parts);
}

/** Returns the text of a test file and of all helpers in test/ that it imports, directly or not. */
function withHelpers(file: string): string {
  const files = new Set([file]);
  let all = '';
  for (const each of files) {
    const text = readFileSync(each, 'utf8');
    all += text;
    for (const [, name] of text.matchAll(/^(?:import (?!type).*|\}) from '(\..*)\.js';$/gm)) {
      const imported = path.join(path.dirname(each), `${name}.ts`);
      if (imported.startsWith('test') && existsSync(imported)) files.add(imported);
    }
  }
  return all;
}

const servicesIn = (text: string): string[] =>
  text.match(/(?<=(?:(?:installedProgram|soakProgram|shouldRunWith)\(|'--where', )')\w+/g) ?? [];

test('every pattern matches a file', () => {
  const alternatives = (pattern: string): string[] => {
    const [braces, list] = /\{([^{}]*)\}/.exec(pattern) ?? [];
    return list?.split(',').flatMap((each) => alternatives(pattern.replace(braces!, each))) ?? [pattern];
  };
  const patterns = [
    ...Object.values({ ...projects, ...againSealed }).flat(),
    ...onlyInSoak,
    ...inBothSuites,
    ...quickExamples,
    ...notInQuick,
    ...onRealDisk,
  ].flatMap(alternatives);
  const matchesAFile = (matches: picomatch.Matcher): boolean => testFiles.some(({ name }) => matches(name));
  expect(patterns.filter((pattern) => !matchesAFile(picomatch(pattern)))).toEqual([]);
});

test('a part of the soak runs each of its files, and has the programs for it', async () => {
  const parts = await soakParts(1);
  const orphans = testFiles.filter(
    ({ file, project, suites }) =>
      suites.includes('soak') &&
      !parts.some(
        ({ commands, services = [] }) =>
          commands.some((command) => `${command} `.includes(`--project ${project} `)) &&
          servicesIn(withHelpers(file)).every((service) => services.includes(service)),
      ),
  );
  expect(orphans).toEqual([]);
});

test('CI installs the programs that its tests look for, and no others', () => {
  const needed = testFiles
    .filter(({ suites }) => suites.includes('quick') || suites.includes('rest'))
    .flatMap(({ file }) => servicesIn(withHelpers(file).replaceAll(/soakProgram\(|isSoak && .*/g, '')));
  // The tests find these two on the PATH.
  const onPath = ['chromium', `node${/^FROM node:(\d+)/m.exec(readFileSync('Dockerfile', 'utf8'))![1]}`];
  expect(new Set(readFileSync('.ci/services', 'utf8').trim().split('\n'))).toEqual(new Set([...needed, ...onPath]));
});

test('`npm test` needs no installed program', () => {
  const quick = testFiles.filter(({ suites }) => suites.includes('quick'));
  expect(quick.filter(({ file }) => servicesIn(withHelpers(file)).length > 0)).toEqual([]);
});

test('no file that CI leaves out has a case that the soak skips', () => {
  const outsideCi = testFiles.filter(({ suites }) => suites.join() === 'soak');
  expect(outsideCi.filter(({ file }) => /skipIf\(isSoak|!isSoak/.test(readFileSync(file, 'utf8')))).toEqual([]);
});

test.each([
  ['trimming against S3', 'integration/snapshots/snapshots-s3.long', 'an S3 store that is away'],
  [
    'bootstrap from a snapshot',
    'integration/snapshots/snapshots.long',
    'three nodes with one repository trim their logs',
  ],
  ['bootstrap from a peer', 'integration/snapshots/peer-snapshots.long', 'a node that was wiped'],
  ['kills at the steps of a snapshot', 'integration/snapshots/snapshot-steps.long', 'nodes die at steps of a snapshot'],
  ['a damaged snapshot', 'integration/snapshots/damaged-snapshots.long', 'a node on a new disk'],
  ['restore of a whole cluster', 'integration/snapshots/restore.long', 'all nodes are lost'],
  ['replacing a node', 'integration/cluster/membership.long', 'a node joins'],
  ['a rolling upgrade from the last release', 'released/rolling-upgrade.long', 'a rolling upgrade under load'],
  ['kills while sealing', 'integration/sealing/sealing.long', 'the leader of three is killed while it seals'],
  ['history that has left the disks', 'integration/tiering/beyond-the-disks.long', 'history that has left the disks'],
  ['an erasure in a cluster', 'integration/erasure/no-trace.long', 'an erasure on three nodes'],
])('CI keeps its test of %s', (_, wanted, title) => {
  expect(testFiles.find(({ name }) => name === wanted)?.suites).toContain('rest');
  // The file alone is not enough, because the case or its suite could be left to the soak.
  const text = readFileSync(`test/${wanted}.test.ts`, 'utf8');
  const runsInCi = /(?<=\btest(\.skipIf\((isSoak|s3ServerBinary === undefined)\))?\(\s*['`]).*/g;
  expect(text.match(runsInCi)).toContainEqual(expect.stringContaining(title));
  expect(text.slice(0, text.indexOf(title))).not.toMatch(/\bdescribe\.(runIf|skip)/);
});

test.each(['stores/s3', 'otlp-loki'])('CI runs %s against the real program', (wanted) => {
  expect(testFiles.find(({ name }) => name === `integration/third-party/${wanted}`)?.suites).toContain('rest');
});

test("CI runs the test of every workaround on the image's Node.js", () => {
  const linked = readFileSync('docs/internals/workarounds.md', 'utf8').match(/\btest\/[\w/-]+\.test\.ts/g)!;
  const onImage = testFiles.filter(({ suites }) => suites.includes('rest')).map(({ file }) => file);
  expect(linked.filter((file) => !onImage.includes(file))).toEqual([]);
});

test('the soak runs every profile of the simulator from the seed that it drew', async () => {
  const commands = (await soakParts(5000)).flatMap((part) => part.commands).join('\n');
  for (const profile of profiles) expect(commands).toContain(`--profile ${profile} --seeds 5000..`);
});
