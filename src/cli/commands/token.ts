/** These commands create tokens and check a tokens file. None of them contacts a server. */
import { chmod, readFile, rename, stat, writeFile } from 'node:fs/promises';
import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import type * as tokenTable from '../../server/auth/token-table.js';
import type * as tokensFile from '../../server/auth/tokens-file.js';
import type { TokenEntry } from '../../server/auth/tokens-file.js';
import type { StreamPermission } from '../../server/auth/permissions.js';
import { agentLogTopic, ledgerTopic } from '../../lib/base/shards.js';
import { decodeTextFile } from '../../lib/base/text-file.js';
import { formatRate } from '../../lib/base/units.js';
import { futureTimeArgument, makeContext, positiveArgument, rateArgument, toJsonLine } from '../common/context.js';
import type { CommandContext, OutputFormat } from '../common/context.js';
import { CommandError, describeFileProblem, UsageError } from '../common/failure.js';
import { formatTable, formatTime } from '../common/format.js';
import { expandHome } from '../common/home-paths.js';
import type { CommandIo } from '../common/io.js';

// The imports are lazy, because the help does not need the server's code.
const loadServer = async (): Promise<{
  readonly file: typeof tokensFile;
  readonly table: typeof tokenTable;
}> => ({
  file: await import('../../server/auth/tokens-file.js'),
  table: await import('../../server/auth/token-table.js'),
});

const createHelp = `
Prints a new token and its entry for the tokens file. The entry holds only a
digest, so the token cannot be shown again. With --add-to, the entry is added to
that file and only the token is printed. A running node reloads the file within
a second or two.

A grant is RIGHTS:STREAMS. The rights are append, read, admin (create, change
and delete streams) and erase (single records). In stream names, * matches any
characters. The rights for --cluster are read (view nodes and partitions), admin,
pipelines (manage what agents collect) and alerts (manage alerting rules).
--agent and --agent-group make a token for agents; both add the right to append
to the loss ledger and to the topic of the agents' own logs.

Examples:
  logboom token create --name shipper --grant 'append:web-*'
  logboom token create --name ops --grant 'read,append,admin:*' --cluster admin
  logboom token create --name web-agents --agent 'web-*' --agent-group web
  logboom token create --name deploy --cluster pipelines
  logboom token create --name guest --grant 'read:web-*,app-*' --expires 30d \\
    --add-to tokens.yaml > guest.token
`;

interface CreateOptions {
  readonly name: string;
  readonly grant: readonly Grant[];
  readonly cluster?: string;
  readonly agent?: readonly string[];
  readonly agentGroup?: readonly string[];
  readonly rateLimit?: number;
  readonly concurrentQueries?: number;
  readonly expires?: number;
  readonly addTo?: string;
  readonly output: OutputFormat;
}

interface Grant {
  readonly streams: readonly string[];
  readonly rights: readonly string[];
}

interface FileOptions {
  readonly tokenFile?: string;
  readonly output: OutputFormat;
}

export function addTokenCommands(program: Command, io: CommandIo): void {
  const token = program.command('token').description('create access tokens and check a tokens file');
  withOutput(
    token
      .command('create')
      .description('create a token')
      .requiredOption('--name <name>', 'name of the token in the tokens file, errors and logs')
      .addOption(
        new Option('--grant <rights:streams>', 'rights on streams; can be repeated')
          .argParser(grantArgument)
          .default([], 'none'),
      )
      .option('--cluster <rights>', 'rights on the cluster: read, admin, pipelines, alerts')
      .option('--agent <topics>', 'for an agent that appends to these topics', listArgument)
      .option('--agent-group <groups>', 'for an agent that gets the pipelines of these groups', listArgument)
      .option('--rate-limit <rate>', 'what it may append on each node, such as 5MB/s', rateArgument)
      .option('--concurrent-queries <count>', 'queries that it may have running on each node', positiveArgument)
      .addOption(new Option('--expires <when>', 'duration from now (90d), or a time').argParser(futureTimeArgument))
      .option('--add-to <file>', 'tokens file to add the entry to; created if missing')
      .addHelpText('after', createHelp)
      .action((options: CreateOptions) => createToken(io, options)),
    io,
  );
  withOutput(
    token
      .command('list')
      .alias('ls')
      .description('check a tokens file, and list its tokens')
      .argument('<file>', 'tokens file')
      .addHelpText('after', '\nExamples:\n  logboom token list tokens.yaml\n')
      .action((file: string, options: FileOptions) => listTokens(io, expandHome(file, io.env), options)),
    io,
  );
  withOutput(
    token
      .command('check')
      .description("show a token's rights according to a tokens file")
      .argument('<file>', 'tokens file')
      .option('--token-file <file>', 'file with the access token (or set LOGBOOM_TOKEN)')
      .addHelpText('after', '\nExamples:\n  logboom token check tokens.yaml --token-file guest.token\n')
      .action((file: string, options: FileOptions) => checkToken(io, expandHome(file, io.env), options)),
    io,
  );
}

function withOutput(command: Command, io: CommandIo): void {
  command.addOption(
    new Option('-o, --output <format>', 'output format; also LOGBOOM_OUTPUT')
      .choices(['text', 'json'])
      .default(io.env['LOGBOOM_OUTPUT'] === 'json' ? 'json' : 'text'),
  );
}

/** Parses a grant such as `read,append:web-*,app-*`. */
function grantArgument(text: string, before: readonly Grant[]): readonly Grant[] {
  const colon = text.indexOf(':');
  if (colon < 1) throw new InvalidArgumentError('it is not RIGHTS:STREAMS, such as read,append:web-*');
  return [...before, { streams: wordsOf(text.slice(colon + 1)), rights: wordsOf(text.slice(0, colon)) }];
}

const wordsOf = (text: string): string[] => text.split(',').map((word) => word.trim());

const listArgument = (text: string, before: readonly string[] = []): string[] => [...before, ...wordsOf(text)];

async function createToken(io: CommandIo, options: CreateOptions): Promise<void> {
  const { file, table } = await loadServer();
  const token = table.newToken();
  const { name, cluster, agent, agentGroup: agentGroups, expires: expiresUnixMs, addTo } = options;
  const ofAgent =
    (agent ?? agentGroups) ? [{ streams: [...(agent ?? []), ledgerTopic, agentLogTopic], rights: ['append'] }] : [];
  const grants = [...options.grant, ...ofAgent];
  if (grants.length === 0 && cluster === undefined)
    throw new UsageError('the token would have no rights: give --grant, --cluster, --agent or --agent-group');
  const entry = {
    name,
    sha256: table.digestOf(token).toString('hex'),
    expiresUnixMs,
    grants: grants as TokenEntry['grants'],
    cluster: (cluster === undefined ? [] : wordsOf(cluster)) as TokenEntry['cluster'],
    agentGroups,
    rateLimit: options.rateLimit || undefined,
    concurrentQueries: options.concurrentQueries,
  };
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
  if (context.format === 'json') {
    for (const entry of entries) await context.output.write(toJsonLine(entryJson(entry)));
    return;
  }
  const rows = entries.map((entry) => [entry.name, expiryOf(entry), rightsOf(entry).join('; ')]);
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
  const lines = rightsOf(entry).map((right) => `  ${right}\n`);
  const until = entry.expiresUnixMs === undefined ? 'it is revoked' : expiryOf(entry);
  return `token ${palette.bold(entry.name)}, valid until ${until}, may\n${lines.join('') || '  do nothing\n'}`;
}

const expiryOf = ({ expiresUnixMs }: TokenEntry): string =>
  expiresUnixMs === undefined ? 'never' : formatTime(expiresUnixMs);

function rightsOf({ grants, cluster, agentGroups, rateLimit, concurrentQueries }: TokenEntry): string[] {
  const words = (rights: readonly StreamPermission[]): string => rights.join(', ');
  return [
    ...grants.map(({ streams, rights }) => `${words(rights)} on ${streams.join(', ')}`),
    ...(cluster.length === 0 ? [] : [`${cluster.join(', ')} on the cluster`]),
    ...(agentGroups === undefined ? [] : [`be an agent of ${agentGroups.join(', ')}`]),
    ...(rateLimit === undefined ? [] : [`send at most ${formatRate(rateLimit)}`]),
    ...(concurrentQueries === undefined ? [] : [`run at most ${concurrentQueries} of its queries at a time`]),
  ];
}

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
