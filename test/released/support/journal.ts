/** The journal and the agent of the fixture `journal`, set up alike to write it and to open it. */
import path from 'node:path';
import { expect, onTestFinished, vi } from 'vitest';
import { TestJournal } from '../../collect/agent/journal/test-journal.js';
import { installedProgram } from '../../integration/support/installed-program.js';
import type { ServerHost } from '../../integration/support/server-process.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import { startAgent } from './agent.js';
import type { Build } from './build.js';
import { agentSettings, textsOf } from './services.js';

export const journalTools = installedProgram('journal');

/** Makes an empty journal, and puts its journalctl on the PATH until the test ends. */
export function useJournal(): TestJournal {
  const journal = new TestJournal(journalTools, temporaryDirectory());
  vi.stubEnv('PATH', `${path.dirname(journal.program)}:${process.env['PATH']}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  return journal;
}

/** Runs the agent of a build until the topic `system` has these lines. */
export async function collectJournal(build: Build, node: ServerHost, lines: string[]): Promise<void> {
  const [agent, client] = [startAgent(build, agentSettings(node)), node.client()];
  await expect.poll(() => textsOf(client, 'system')).toEqual(expect.arrayContaining(lines));
  expect((await agent.stop()).code).toBe(0);
}
