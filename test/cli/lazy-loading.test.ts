import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';
import { Command } from 'commander';
import { expect, test } from 'vitest';
import { commandModules } from '../../src/cli/all-commands.js';
import type { CommandIo } from '../../src/cli/common/io.js';
import { recordLoadedSources } from '../support/loaded-sources.js';

const launcher = path.join(import.meta.dirname, '../../bin/logboom.cjs');

test.each(commandModules)('the module listed for %j adds just those commands', async (names, load) => {
  const program = new Command().helpCommand(false);
  await (
    await load()
  )(program, { env: {}, stdout: {} } as CommandIo, '');
  expect(
    program
      .createHelp()
      .visibleCommands(program)
      .map((command) => command.name()),
  ).toEqual(names);
});

test.each([
  ['--version', 'src/cli/program.ts', /\/src\/cli\/commands\/|@grpc/],
  ['--help', 'src/cli/commands/topics/topic.ts', /\/src\/node\/|@grpc|\/zod\/|@peculiar|@modelcontextprotocol/],
  // `import { z }`, unlike `import * as z`, would keep all of zod in the bundle, with its messages in fifty languages.
  ['server --help', 'zod/v4/locales/en.js', /\/src\/node\/|zod\/v4\/locales\/de\.js/],
  ['search --help', 'src/cli/commands/search.ts', /\/src\/(node|core)\/|\/topic\.ts|@grpc|\/(zod|yaml)\//],
])('logboom %s loads only what it needs', async (line, needed, unneeded) => {
  const { env, loaded } = await recordLoadedSources();
  await promisify(execFile)(process.execPath, [launcher, ...line.split(' ')], { env });
  const sources = await loaded();
  expect(sources).toContainEqual(expect.stringContaining(needed));
  expect(sources.filter((source) => unneeded.test(source))).toEqual([]);
});
