/**
 * Writers, rotations, crashes and outages in a seeded order, against real files: every line must be stored once. The seed fixes
 * what happens; where exactly the tailer is at that moment varies, and must not matter.
 */
import fs from 'node:fs';
import path from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { SeededRandom, testSeed } from '../../integration/support/random.js';
import { rounds } from '../../support/rounds.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { ModelJob } from './job-model.js';
import { ModelLog, namesOf } from './log-model.js';
import { MemoryStream, TailerRun } from './memory-stream.js';
import { scene } from './scene.js';

const seeds = Array.from({ length: rounds(5, 100) }, (_, index) => testSeed() * 1000 + index);

test.each(seeds)('every line is stored once: seed %i', async (seed) => {
  const random = new SeededRandom(seed);
  const directory = await temporaryDirectory();
  const logs = namesOf(seed)
    .slice(random.below(2))
    .map((name) => new ModelLog(directory, name, random));
  const stream = new MemoryStream();
  stream.batchLinesMax = random.pick([1, 3, 1000]);
  const network = new SeededRandom(seed);
  stream.passing = (count) => Math.min(count, network.below(2 * count + 1));
  const options = { paths: logs.map((log) => log.path), lingerMs: random.pick([0, 60_000]), halfLineMs: 60_000 };
  const runs: TailerRun[] = [];
  const start = (follow = true): TailerRun => {
    runs.push(new TailerRun(stream, path.join(directory, 'state'), { ...options, follow }));
    return runs.at(-1) as TailerRun;
  };
  // Files that were rotated before the first run are not read.
  await start(false).ended;
  let run: TailerRun | undefined = start();
  onTestFinished(() => run?.kill());
  const story = logs.map(({ description }) => description);

  const pause = async (what: string): Promise<void> => {
    const choice = random.below(12);
    story.push(`${what} (${choice})`);
    if (choice < 3) for (let turns = random.below(60); turns > 0; turns -= 1) await turn();
    else if (choice < 6 && !stream.isAway && !stream.losesAnswers) await run?.looked();
    else if (choice === 6) {
      await (random.below(3) === 0 ? run?.stop() : run?.kill());
      run = run ? undefined : start();
    } else if (choice === 7) run ??= start();
  };

  for (let step = 0; step < 50; step += 1) {
    const log = random.pick(logs);
    const choice = random.below(20);
    if (choice < 8) log.write();
    else if (choice < 12) for (const stage of log.rotate()) await pause(stage);
    else if (choice < 14) for (const stage of log.compress()) await pause(stage);
    else if (choice === 14) stream.isAway = true;
    else if (choice === 15) stream.losesAnswers = true;
    else if (choice < 18) stream.isAway = stream.losesAnswers = false;
    else if (choice === 18) stream.trim();
    else if (run && !stream.isAway && !stream.losesAnswers) {
      // A producer expires after days of silence, not while an answer is under way.
      const lines = logs.reduce((sum, each) => sum + each.written.length - 1, 0);
      await expect.poll(() => stream.lines.length, { interval: 1 }).toBeGreaterThanOrEqual(lines);
      await run.looked();
      await run.stop();
      const isSettled = run.totals.unsentLines === 0;
      if (isSettled && random.below(2) === 0) stream.expireProducer();
      run = start();
    }
    await pause(`${path.basename(log.path)}: ${choice}`);
  }

  await run?.kill();
  stream.isAway = stream.losesAnswers = false;
  for (const log of logs) log.close();
  await start(false).ended;
  const short = (lines: string[]): string[] => lines.map((line) => `${line.slice(0, 20)} ${line.length}`);
  const told = `${story.join(', ')}; files: ${fs.readdirSync(directory).join(' ')}`;
  expect(short(stream.lines).sort(), told).toEqual(short(logs.flatMap((log) => log.written)).sort());
  const lostBytes = runs.flatMap(({ events }) => events.filter((event) => event.type === 'loss' && event.bytes > 0));
  expect(lostBytes, told).toEqual([]);
});

test.each(seeds)('every run of a job that repeats itself is stored once: seed %i', async (seed) => {
  const random = new SeededRandom(seed);
  const { log, stream, follow } = await scene('');
  const job = new ModelJob(log, random);
  let run = follow();
  for (let runs = 0; runs <= 6; runs += 1) {
    if (runs > 0 && random.below(2) === 0) {
      await run.stop();
      job.story.push('down');
      // A new run refuses another file that resembles the old one.
      job.run(['overwrite', 'rename', 'copytruncate', 'compress']);
      run = follow();
    } else if (runs > 0) job.run();
    const count = expect.poll(() => stream.lines.length, { interval: 2, message: job.story.join(', ') });
    await count.toBe(job.written.length);
    await run.looked();
  }
  expect(stream.lines, job.story.join(', ')).toEqual(job.written);
});
