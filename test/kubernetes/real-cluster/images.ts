/** The cluster has no registry, so all its images come from the Dockerfile. */
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { run } from '../../containers/commands.js';
import { Engine } from '../../containers/engine.js';
import { root } from '../support/programs.js';

export const repository = 'logboom.test/logboom';
/** One build under two names, for an upgrade. */
export const tags = ['first', 'second'] as const;
/** Holds the namespaces of a pod. */
export const sandboxImage = 'logboom.test/sandbox:1';

export async function buildImages(directory: string, archive: string): Promise<void> {
  const engineDirectory = path.join(directory, 'docker');
  mkdirSync(engineDirectory);
  const engine = await Engine.open(engineDirectory);
  if (typeof engine === 'string') throw new Error(engine);
  try {
    await engine.provideBaseImage();
    const names = tags.map((tag) => `${repository}:${tag}`);
    const options = { timeoutMs: 20 * 60_000 };
    await run(['docker', 'build', '--network=host', ...names.flatMap((name) => ['-t', name]), root], options);
    const sandbox = `FROM ${names[0]}\nUSER 65535\nWORKDIR /\nENTRYPOINT ["sleep", "infinity"]\n`;
    await run(['docker', 'build', '--network=none', '-t', sandboxImage, '-'], { input: Buffer.from(sandbox) });
    await run(['docker', 'save', '--output', archive, ...names, sandboxImage], options);
  } finally {
    await engine.stop();
  }
}
