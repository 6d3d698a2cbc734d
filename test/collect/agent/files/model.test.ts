/** Writers, rotations, crashes, outages and reloads in a seeded order, against real files: every line must be stored once. */
import fs from 'node:fs';
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import type { FileCollector } from '../../../../src/collect/agent/files/file-collector.js';
import { SeededRandom, testSeed } from '../../../integration/support/random.js';
import { rounds } from '../../../support/rounds.js';
import { ModelJob } from '../../tailer/job-model.js';
import { ModelLog, namesOf } from '../../tailer/log-model.js';
import { scene } from './scene.js';

const seeds = Array.from({ length: rounds(4, 300) }, (_, index) => testSeed() * 1000 + index);

test.each(seeds)('every line is stored once: seed %i', async (seed) => {
  const random = new SeededRandom(seed);
  const options = {
    turnRecords: random.pick([1, 3, 1000]),
    openFilesMax: random.pick([2, 1000, 1000]),
    timings: { pollMs: random.pick([10, 3_600_000]) },
  };
  const { directory, registry, start, stop, pipeline, drained, known, until } = await scene(options);
  const logs = namesOf(seed)
    .slice(random.below(2))
    .map((name) => new ModelLog(directory, name, random));
  const paths = [random.pick(['*.log', '*.log{,.[0-9]*}'])];
  // Files that were rotated before a log was first seen are not read.
  for (const log of logs) log.write();
  let collector: FileCollector | undefined = await start({ paths });
  await until(known).toHaveLength(logs.length);
  const story = [JSON.stringify(options), ...paths, ...logs.map(({ description }) => description)];

  const pause = async (what: string): Promise<void> => {
    const choice = random.below(14);
    story.push(`${what} (${choice})`);
    if (choice < 3) for (let turns = random.below(60); turns > 0; turns -= 1) await turn();
    else if (choice < 6) await sleep(3).then(() => registry.idle());
    else if (choice === 6) {
      await stop();
      collector = collector ? undefined : await start({ paths });
    } else if (choice === 7) collector ??= await start({ paths });
  };

  for (let step = 0; step < 50; step += 1) {
    const log = random.pick(logs);
    const choice = random.below(20);
    if (choice < 8) log.write();
    else if (choice < 12) for (const stage of log.rotate()) await pause(stage);
    else if (choice < 14) for (const stage of log.compress()) await pause(stage);
    else if (choice === 14) await registry.pause();
    else if (choice === 15) registry.stopAcknowledging();
    else if (choice < 18) registry.resume();
    else if (choice === 18) await registry.rewind();
    else await collector?.apply([await pipeline({ paths })]);
    await pause(`${log.path.slice(directory.length + 1)}: ${choice}`);
  }

  await stop();
  registry.resume();
  for (const log of logs) log.close();
  await start({ paths });
  const short = (lines: string[]): string[] => lines.map((line) => `${line.slice(0, 20)} ${line.length}`).sort();
  const told = `${story.join(', ')}; files: ${fs.readdirSync(directory).join(' ')}`;
  expect(short(await drained()), told).toEqual(short(logs.flatMap((log) => log.written)));
  expect(
    registry.losses.filter(({ bytes }) => bytes > 0),
    told,
  ).toEqual([]);
});

test.each(seeds)('every run of a job that repeats itself is stored once: seed %i', async (seed) => {
  const random = new SeededRandom(seed);
  const { at, registry, start, stop, drained } = await scene({ turnRecords: 500 });
  const job = new ModelJob(at('job.log'), random);
  await start();
  for (let runs = 0; runs < 6; runs += 1) {
    const count = expect.poll(() => registry.records.length, { interval: 2, message: job.story.join(', ') });
    await count.toBe(job.written.length);
    await registry.idle();
    const isDown = random.below(2) === 0;
    if (isDown) await stop().then(() => job.story.push('down'));
    job.run();
    if (isDown) await start();
  }
  expect(await drained(), job.story.join(', ')).toEqual(job.written);
});
