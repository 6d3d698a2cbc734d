import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { onTestFinished } from 'vitest';
import { ServerProcess } from '../../integration/support/server-process.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import type { Build } from './build.js';

/** Starts the agent of a build. It is killed when the test ends. */
export function startAgent(build: Build, settings: object): ServerProcess {
  const config = path.join(temporaryDirectory(), 'agent.json');
  writeFileSync(config, JSON.stringify({ ...settings, log: { format: 'json' } }));
  const agent = new ServerProcess([build.path('bin/logboom.cjs'), 'agent'], config);
  onTestFinished(async () => void (await agent.kill()));
  return agent;
}
