/** `logboom token`: the cluster's tokens, and those of a tokens file, for which no server is needed. */
import { chmod, readFile, rename, stat, writeFile } from 'node:fs/promises';
import { Option, type Command } from 'commander';
import type * as tokenTable from '../../server/auth/token-table.js';
import type * as tokensFile from '../../server/auth/tokens-file.js';
import type { TokenEntry } from '../../server/auth/tokens-file.js';
import { decodeTextFile } from '../../lib/base/text-file.js';
import {
  futureTimeArgument,
  makeContext,
  outputOption,
  toJsonLine,
  withCommonOptions,
  type CommandContext,
  type CommonOptions,
  type OutputFormat,
} from '../common/context.js';
import { CommandError, describeFileProblem, UsageError } from '../common/failure.js';
import { formatTable, formatTime } from '../common/format.js';
import { expandHome } from '../common/home-paths.js';
import type { CommandIo } from '../common/io.js';
import { change, list } from './calls.js';
import { describeRights, rightsHelp, rightsOf, withRightsOptions, type RightsOptions } from './rights.js';

// The imports are lazy, because the help does not need the server's code.
const loadServer = async (): Promise<{
  readonly file: typeof tokensFile;
  readonly table: typeof tokenTable;
}> => ({
  file: await import('../../server/auth/tokens-file.js'),
  table: await import('../../server/auth/token-table.js'),
});

const createHelp = `
Prints a new token. Only its digest is kept, so it cannot be shown again.

With NAME, the cluster stores the token, and it works at once on every node.
With --name, it is for a tokens file, and no server is needed: the entry is
printed too, or added to the file of --add-to. A running node reloads that file
within a second or two.
${rightsHelp}
Examples:
  logboom token create shipper --grant 'append:web-*' > shipper.token
  logboom token create guest --grant 'read:web-*,app-*' --expires 30d
  logboom token create web-agents --agent 'web-*' --agent-group web
  logboom token create --name ops --grant 'read,append,admin:*' \\
    --cluster admin,access --add-to tokens.yaml > ops.token
`;

const revokeHelp = `
Its open tails and connections end too. Nodes that do not confirm are named,
with the time until which they may still honour the token.

Examples:
  logboom token revoke guest
`;

interface CreateOptions extends CommonOptions, RightsOptions {
  readonly name?: string;
  readonly expires?: number;
  readonly addTo?: string;
}

interface FileOptions {
  readonly tokenFile?: string;
  readonly output: OutputFormat;
}

export function addTokenCommands(program: Command, io: CommandIo): void {
  const token = program.command('token').description('create, list and revoke access tokens');
  const create = token
    .command('create')
    .description('create a token in the cluster, or for a tokens file')
    .argument('[name]', 'name of a token that the cluster stores')
    .option('--name <name>', 'instead: name of a token for a tokens file')
    .option('--add-to <file>', 'with --name: tokens file to add the entry to; created if missing');
  withRightsOptions(create)
    .addOption(new Option('--expires <when>', 'duration from now (90d), or a time').argParser(futureTimeArgument))
    .addHelpText('after', createHelp)
    .action((name: string | undefined, options: CreateOptions) => createToken(io, name, options));
  token
    .command('list')
    .alias('ls')
    .description("list the cluster's tokens, or check and list a tokens file")
    .argument('[file]', 'tokens file')
    .addHelpText('after', '\nExamples:\n  logboom token list\n  logboom token list tokens.yaml\n')
    .action((file: string | undefined, options: CommonOptions) =>
      file === undefined ? listClusterTokens(io, options) : listTokens(io, expandHome(file, io.env), options),
    );
  token
    .command('revoke')
    .description('revoke a token that the cluster stores')
    .argument('<name>', 'name of the token')
    .addHelpText('after', revokeHelp)
    .action((name: string, options: CommonOptions) =>
      change(io, options, `revoked token ${name}`, (access) => access.revokeToken(name)),
    );
  for (const command of token.commands) withCommonOptions(command, io);
  token
    .command('check')
    .description("show a token's rights according to a tokens file")
    .argument('<file>', 'tokens file')
    .option('--token-file <file>', 'file with the access token (or set LOGBOOM_TOKEN)')
    .addOption(outputOption(io))
    .addHelpText('after', '\nExamples:\n  logboom token check tokens.yaml --token-file guest.token\n')
    .action((file: string, options: FileOptions) => checkToken(io, expandHome(file, io.env), options));
}

function createToken(io: CommandIo, name: string | undefined, options: CreateOptions): Promise<void> {
  if (name === undefined && options.name !== undefined) return createFileToken(io, options.name, options);
  if (name === undefined || (options.name ?? options.addTo) !== undefined)
    throw new UsageError('give either NAME, for a token in the cluster, or --name NAME, for a tokens file');
  const rights = rightsOf('token', options);
  return change(io, options, `created token ${name} in the cluster; it is shown only once`, (access) =>
    access.createToken(name, rights, { expiresUnixMs: options.expires }),
  );
}

function listClusterTokens(io: CommandIo, options: CommonOptions): Promise<void> {
  return list(io, options, (access) => access.listTokens(), {
    none: 'there are no tokens, because security.tokensFile is not set',
    head: ['NAME', 'IN', 'BY', 'EXPIRES', 'MAY'],
    rowOf: ({ name, source, createdBy, expiresUnixMs, rights }) => [
      name,
      source,
      createdBy,
      expiryOf({ expiresUnixMs: expiresUnixMs || undefined }),
      describeRights(rights).join('; '),
    ],
  });
}

async function createFileToken(io: CommandIo, name: string, options: CreateOptions): Promise<void> {
  const { file, table } = await loadServer();
  const token = table.newToken();
  const { expires: expiresUnixMs, addTo } = options;
  const entry = { name, sha256: table.digestOf(token).toString('hex'), expiresUnixMs, ...rightsOf('token', options) };
  // The entry must pass the same checks as on a node.
  const problems = file.entryProblems(entry);
  if (problems.length > 0) throw new UsageError(`the token: ${problems.join('; ')}`);
  const text = file.withTokenEntry('to be made', '', entry);
  if (addTo !== undefined) await addToFile(addTo, entry);
  const context = makeContext(io, options.output);
  if (expiresUnixMs !== undefined && expiresUnixMs <= Date.now())
    context.note(`the token has expired already: --expires is ${formatTime(expiresUnixMs)}`);
  if (context.format === 'json') return context.output.write(toJsonLine({ token, entry: entryJson(entry) }));
  if (addTo === undefined) {
    context.note('The token is shown only once. Add the entry below it to `tokens` in the tokens file of every node:');
    return context.output.write(`${token}\n\n${text.split('\n').slice(2).join('\n')}`);
  }
  context.note(`added token ${name} to ${addTo}; the token is shown only once:`);
  return context.output.write(`${token}\n`);
}

/** Replaces the file atomically, so that a running node reads either the old version or the new one. */
async function addToFile(path: string, entry: TokenEntry): Promise<void> {
  const { file } = await loadServer();
  const before = await readFile(path).then(decodeTextFile, (error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return '';
    throw fileError(error);
  });
  if (before !== '' && file.parseTokensFile(path, before).some(({ name }) => name === entry.name))
    throw new UsageError(
      `${path} has a token ${entry.name} already`,
      'Choose another --name, or remove that entry first.',
    );
  const text = file.withTokenEntry(path, before, entry);
  const staging = `${path}.new`;
  try {
    await writeFile(staging, text, { mode: 0o640 });
    if (before !== '') await chmod(staging, (await stat(path)).mode);
    await rename(staging, path);
  } catch (error) {
    throw fileError(error);
  }
}

async function listTokens(io: CommandIo, path: string, options: FileOptions): Promise<void> {
  const entries = await readEntries(path);
  const context = makeContext(io, options.output);
  if (context.format === 'json') return context.output.write(entries.map(entryJson).map(toJsonLine).join(''));
  const rows = entries.map((entry) => [entry.name, expiryOf(entry), describeRights(entry).join('; ')]);
  if (rows.length === 0) context.note('the file has no tokens, so every client is rejected');
  else await context.output.write(formatTable(['NAME', 'EXPIRES', 'MAY'], rows, context.columns));
}

async function checkToken(io: CommandIo, path: string, options: FileOptions): Promise<void> {
  const { table } = await loadServer();
  const token = await givenToken(io, options.tokenFile);
  const entry = new table.TokenTable(await readEntries(path)).find(token);
  if (entry === undefined) {
    throw new CommandError('TOKEN_INVALID', `${path} does not have the token`, 'It is mistyped, or was revoked.');
  }
  const hasExpired = entry.expiresUnixMs !== undefined && entry.expiresUnixMs <= Date.now();
  if (hasExpired) throw new CommandError('TOKEN_EXPIRED', `token ${entry.name} was valid until ${expiryOf(entry)}`);
  const context = makeContext(io, options.output);
  await context.output.write(context.format === 'json' ? toJsonLine(entryJson(entry)) : describe(context, entry));
}

function describe({ palette }: CommandContext, entry: TokenEntry): string {
  const lines = describeRights(entry).map((right) => `  ${right}\n`);
  const until = entry.expiresUnixMs === undefined ? 'it is revoked' : expiryOf(entry);
  return `token ${palette.bold(entry.name)}, valid until ${until}, may\n${lines.join('') || '  do nothing\n'}`;
}

const expiryOf = ({ expiresUnixMs }: Pick<TokenEntry, 'expiresUnixMs'>): string =>
  expiresUnixMs === undefined ? 'never' : formatTime(expiresUnixMs);

function entryJson({ expiresUnixMs, ...entry }: TokenEntry): object {
  return { ...entry, expires: expiresUnixMs === undefined ? null : formatTime(expiresUnixMs) };
}

async function givenToken({ env }: CommandIo, tokenFile: string | undefined): Promise<string> {
  const path = tokenFile ?? (env['LOGBOOM_TOKEN'] ? undefined : env['LOGBOOM_TOKEN_FILE']);
  if (path !== undefined) return (await readText(expandHome(path, env))).trim();
  const token = env['LOGBOOM_TOKEN'];
  if (token) return token;
  throw new UsageError('give the token with --token-file FILE or LOGBOOM_TOKEN');
}

async function readEntries(path: string): Promise<readonly TokenEntry[]> {
  const { file } = await loadServer();
  return file.parseTokensFile(path, await readText(path));
}

const readText = (path: string): Promise<string> =>
  readFile(path).then(decodeTextFile, (error: unknown) => {
    throw fileError(error);
  });

function fileError(error: unknown): unknown {
  const problem = describeFileProblem(error);
  return problem === undefined ? error : new UsageError(problem);
}
