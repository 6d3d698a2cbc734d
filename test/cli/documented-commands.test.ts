/** docs/reference/cli.md, the help texts and the advice in messages name the same commands. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { runHere } from './command-runner.js';

const page = readFileSync(path.resolve(import.meta.dirname, '../../docs/reference/cli.md'), 'utf8');

/** Every command that help texts lead to and that has none below it, as `cluster local kill`. */
async function commandsInHelp(above: readonly string[] = []): Promise<string[]> {
  const { text } = await runHere([...above, '--help']);
  const list = [...text.matchAll(/^Commands.*:\n((?: .*\n)+)/gm)].map(([, group]) => group).join('');
  const names = [...list.matchAll(/^ {2}([a-z][a-z-]*)/gm)]
    .map(([, name = '']) => name)
    .filter((name) => name !== 'help');
  if (names.length === 0) return [above.join(' ')];
  return (await Promise.all(names.map((name) => commandsInHelp([...above, name])))).flat();
}

/** `stream create\|list NAME` stands for two. */
function commandsOf(span: string): string[] {
  const words = span.split(' ');
  const end = words.findIndex((word) => !/^[a-z][a-z-]*(\\\|[a-z][a-z-]*)*$/.test(word));
  return words
    .slice(0, end < 0 ? words.length : end)
    .reduce<string[]>(
      (all, word) => all.flatMap((one) => word.split('\\|').map((each) => `${one} ${each}`.trim())),
      [''],
    );
}

test('every command is in docs/reference/cli.md, and every command there exists', async () => {
  const cells = (text: string): string[] =>
    [...text.matchAll(/^\| (`.*?`.*?) +\| /gm)].flatMap(([, cell = '']) =>
      [...cell.matchAll(/`([^`]+)`/g)].map(([, span = '']) => span),
    );
  const [overview = '', ...sections] = page.split(/^## /m);
  const local = sections.filter((section) => section.startsWith('cluster local\n'));
  expect(local).toHaveLength(1);
  const actions = cells(local[0] ?? '').map((action) => `cluster local ${action}`);
  const documented = [...new Set([...cells(overview).flatMap(commandsOf), ...actions])].filter((name) => name !== '');
  const existing = await commandsInHelp();
  expect(existing.filter((name) => !documented.includes(name))).toEqual([]);
  // Some have commands below them and do something themselves: `trim`, `cluster local`.
  expect(documented.filter((name) => !existing.some((one) => one === name || one.startsWith(`${name} `)))).toEqual([]);
});

test('every command that a message of the source names exists', async () => {
  const source = path.resolve(import.meta.dirname, '../../src');
  const named = readdirSync(source, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .flatMap((file) => [...readFileSync(path.join(source, file), 'utf8').matchAll(/`logboom((?: [a-z][a-z-]*)+)/g)])
    .map(([, words = '']) => `${words.trim()} `);
  expect(named).toContain('cluster replace ');
  const existing = (await commandsInHelp()).map((name) => `${name} `);
  // A message can name a group of commands, or go on with arguments.
  expect(named.filter((words) => !existing.some((one) => one.startsWith(words) || words.startsWith(one)))).toEqual([]);
});
