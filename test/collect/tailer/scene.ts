/** One log file, a stream, and runs of the tailer between them. */
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished } from 'vitest';
import type { TailerOptions } from '../../../src/collect/tailer/tailer.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { MemoryStream, TailerRun } from './memory-stream.js';

export async function scene(content: string | Buffer) {
  const directory = await temporaryDirectory();
  const log = path.join(directory, 'app.log');
  const state = path.join(directory, 'state');
  const stream = new MemoryStream();
  fs.writeFileSync(log, content);
  const follow = (options: Partial<TailerOptions> = {}): TailerRun => {
    const run = new TailerRun(stream, state, { paths: [log], ...options });
    onTestFinished(() => run.kill().catch(() => {}));
    return run;
  };
  const once = async (options: Partial<TailerOptions> = {}): Promise<TailerRun> => {
    const run = follow({ follow: false, ...options });
    await run.ended;
    return run;
  };
  const stored = (...lines: string[]): Promise<void> => expect.poll(() => stream.lines, { interval: 2 }).toEqual(lines);
  return { directory, log, state, stream, follow, once, stored };
}
