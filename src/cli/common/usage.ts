import type { Command, CommanderError } from 'commander';
import { UsageError } from './failure.js';

/** Returns a name such as `logboom stream create`. */
function fullName(command: Command): string {
  return command.parent ? `${fullName(command.parent)} ${command.name()}` : command.name();
}

/** Returns a function that formats examples of the command's arguments as a section of its help. */
export function examplesOf(command: string): (...lines: string[]) => string {
  return (...lines) => `\nExamples:\n${lines.map((line) => `  logboom ${command} ${line}\n`).join('')}`;
}

export function helpHint(command: Command): string {
  return `See \`${fullName(command)} --help\`.`;
}

/** The names that other tools use for these commands. */
const synonyms: Readonly<Record<string, readonly string[]>> = {
  append: ['write', 'produce', 'send', 'push', 'put', 'ingest', 'import'],
  read: ['cat', 'get', 'log', 'logs', 'head'],
  tail: ['follow', 'watch'],
  search: ['grep', 'rg', 'find'],
  query: ['logql'],
  sql: ['select', 'psql'],
  dev: ['start', 'run', 'up'],
  'stream list': ['streams', 'topics'],
  'group list': ['groups', 'consumers', 'lag'],
  'export list': ['exports', 'archives'],
  'alert list': ['alerts', 'rules'],
  erase: ['redact', 'forget'],
  'erase list': ['erasures'],
  consume: ['subscribe'],
  '--version': ['version'],
};

/** Suggests a command for a synonym, or for a subcommand that was typed without its group. */
function commandMeant(word: string, program: Command): string | undefined {
  const synonym = Object.keys(synonyms).find((name) => synonyms[name]?.includes(word));
  const groups = program.commands.filter(({ commands }) => commands.some((each) => each.name() === word));
  return synonym ?? (groups.map((group) => `${group.name()} ${word}`).join(' or ') || undefined);
}

/** Flags of grep and logcli that have another name here. */
const flagSynonyms: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  search: { '--max-count': '--limit', '-P': '-E', '-G': '-E', '-l': '-c', '--from': '--since', '--to': '--until' },
  query: { '--from': '--since', '--to': '--until', '--tail': '--follow', '--stats': '--explain' },
};

const dashHints: Readonly<Record<string, string>> = {
  search: 'Before a pattern that begins with -, put -e. ',
  query: 'Before a search that begins with -, put --. ',
};

const excessHints: Readonly<Record<string, string>> = {
  search: 'Put quotes around a pattern with spaces and around a glob, and commas between topics. ',
  sql: 'Put the whole statement in quotes. ',
  query: `Put the whole query in single quotes. It names its topic: 'topic:web timeout'. `,
};

/** Rewrites an error of commander in the style of the other usage errors. */
export function usageErrorOf(error: CommanderError, command: Command): UsageError {
  const [first = '', suggestion] = error.message.split('\n');
  const message = first
    .replace(/^error: /, '')
    .replace(/^option '([^']*)' argument '(.*)' is invalid\. /, '$1: "$2" is not valid: ')
    .replace(/^-\w, /, '')
    .replace(/^command-argument value '(.*)' is invalid for argument '([^']*)'\. /, '<$2>: "$1" is not valid: ')
    .replace('Allowed choices are', 'it must be one of')
    .replace(/'([^']*)'/g, '$1')
    .replace(/\.$/, '');
  const isUnknown = error.code === 'commander.unknownCommand' && !command.parent;
  const flag = /^unknown option (-[\w-]+)/.exec(message)?.[1];
  const flagMeant = flag === undefined ? undefined : flagSynonyms[command.name()]?.[flag];
  const meant =
    (isUnknown ? commandMeant(command.args[0] ?? '', command) : flagMeant) ??
    /Did you mean (.*)\?/.exec(suggestion ?? '')?.[1];
  const dashHint = error.code === 'commander.unknownOption' && !flagMeant ? dashHints[command.name()] : undefined;
  const excessHint = error.code === 'commander.excessArguments' ? excessHints[command.name()] : undefined;
  const hint = `${dashHint ?? excessHint ?? ''}${helpHint(command)}`;
  return new UsageError(meant === undefined ? message : `${message}; did you mean ${meant}?`, hint);
}
