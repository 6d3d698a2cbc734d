import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { createInterface } from 'node:readline';
import type { Command } from 'commander';
import { isLoopback, secureBaseUrl } from '../../lib/base/address.js';
import { completeAddresses, defaultAddress } from '../common/address.js';
import { canAsk } from '../common/ask.js';
import { makeContext, toJsonLine, withClient, type CommandContext, type CommonOptions } from '../common/context.js';
import { CommandError, UsageError } from '../common/failure.js';
import { escapeControls } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import {
  signInStep,
  StoredSignIn,
  type SessionJson,
  type SignedInCluster,
  type TlsFiles,
} from '../common/stored-sign-in.js';

interface ClusterJson {
  readonly addresses: readonly string[];
  readonly console_urls: readonly string[];
  readonly tls: boolean;
}

export async function login(io: CommandIo, command: Command): Promise<void> {
  const options = command.opts<CommonOptions & { readonly browser: boolean }>();
  const context = makeContext(io, options.output);
  const url = consoleUrlOf(command.args[0] ?? '');
  const directory = directoryOf(options);
  const tlsFiles: TlsFiles = Object.fromEntries(
    (['tlsCa', 'tlsCert', 'tlsKey'] as const).flatMap((name) =>
      options[name] ? [[name, path.resolve(options[name])]] : [],
    ),
  );
  const hasBrowser = options.browser && !io.env['SSH_CONNECTION'];
  const fields = await authorize(context, hasBrowser, (port) => signInStep(url, tlsFiles, 'start', { port }));
  const answer = await signInStep<SessionJson & { readonly cluster: ClusterJson }>(url, tlsFiles, 'finish', fields);
  const { cluster, ...session } = answer;
  // LOGBOOM_ADDRESS is not taken, because it may still name another cluster.
  const given = command.getOptionValueSource('address') === 'cli' ? completeAddresses(options.address).split(',') : [];
  // The old sign-in expires by itself if it cannot be ended.
  for (const old of await StoredSignIn.list(directory)) if (isAt(old, url)) await old.end().catch(() => {});
  const signIn = await StoredSignIn.create(directory, { ...placesOf(url, cluster, given), tlsFiles }, session);
  await describe(context, options, signIn);
}

export async function logout(io: CommandIo, command: Command): Promise<void> {
  const { output, format } = makeContext(io, command.opts<CommonOptions>().output);
  const signIn = await chosenSignIn(command);
  const { url } = signIn.cluster;
  await signIn.end().catch((error: unknown) => {
    if (!(error instanceof CommandError)) throw error;
    const hint = 'The sign-in is deleted here, but the cluster was not told. `logboom user sign-out` ends it there.';
    throw new CommandError(error.reason, error.message, hint);
  });
  await output.write(format === 'json' ? toJsonLine({ url }) : `signed out of ${url}\n`);
}

export async function whoami(io: CommandIo, command: Command): Promise<void> {
  const options = command.opts<CommonOptions & { readonly printToken?: boolean }>();
  const context = makeContext(io, options.output);
  if ((options.token ?? options.tokenFile) !== undefined && command.args.length === 0 && !options.printToken) {
    const { name, roles } = await withClient(options, (client) => client.access.whoAmI({ signal: context.signal }));
    const text = name === '' ? 'the node asks for no token' : `using the token ${escapeControls(name)}`;
    return context.output.write(context.format === 'json' ? toJsonLine({ name, roles }) : `${text}\n`);
  }
  const signIn = await chosenSignIn(command);
  await signIn.renew();
  await (options.printToken ? context.output.write(`${signIn.session.token}\n`) : describe(context, options, signIn));
}

function consoleUrlOf(text: string): string {
  const url = secureBaseUrl((text.includes('://') ? text : `https://${text}`).replace(/#.*/, ''));
  if (url !== undefined) return url;
  throw new UsageError(`${text} is not the console's address: write https://HOST:PORT; http is only for loopback`);
}

function directoryOf({ signInDirectory }: CommonOptions): string {
  if (signInDirectory !== undefined) return signInDirectory;
  throw new CommandError('STATE_DIRECTORY_UNUSABLE', 'this user has no home directory', 'Set XDG_STATE_HOME.');
}

function placesOf(url: string, cluster: ClusterJson, given: readonly string[]): Omit<SignedInCluster, 'tlsFiles'> {
  // A remote cluster's loopback address would be some other program on this machine.
  const isMeant = (host: string): boolean => !isLoopback(host) || isLoopback(new URL(url).hostname);
  const advertised = cluster.addresses.filter((address) => isMeant(address.replace(/:\d+$/, '')));
  const otherUrls = cluster.console_urls.filter((other) => other !== url && isMeant(new URL(other).hostname));
  return { url, otherUrls, addresses: [...new Set([...given, ...advertised])], tls: cluster.tls };
}

const isAt = ({ cluster }: StoredSignIn, url: string): boolean => [cluster.url, ...cluster.otherUrls].includes(url);

/** Chooses by the URL, or else by the address. If neither is given, a single sign-in is meant. */
async function chosenSignIn(command: Command): Promise<StoredSignIn> {
  const options = command.opts<CommonOptions>();
  const [url] = command.args.map(consoleUrlOf);
  const all = await StoredSignIn.list(directoryOf(options));
  const isSingle = url === undefined && options.address === defaultAddress && all.length === 1;
  const chosen = all.find((each) => isSingle || (url === undefined ? each.covers(options.address) : isAt(each, url)));
  if (chosen !== undefined) return chosen;
  const others = all.length === 0 ? '' : `, or name one of ${all.map(({ cluster }) => cluster.url).join(' ')}`;
  const message = `you are not signed in to ${url ?? options.address}`;
  throw new CommandError('NOT_SIGNED_IN', message, `Run \`logboom login ${url ?? 'URL'}\`${others}.`);
}

async function describe(context: CommandContext, options: CommonOptions, signIn: StoredSignIn): Promise<void> {
  const { name, roles } = signIn.session;
  const { url, addresses } = signIn.cluster;
  const endsUnixMs = signIn.unixMs('ends');
  if (context.format === 'json') return context.output.write(toJsonLine({ name, roles, url, addresses, endsUnixMs }));
  const lines = [
    `signed in to ${url} as ${name}`,
    `roles: ${roles.join(', ') || 'none'}`,
    `until: ${new Date(endsUnixMs).toISOString().replace(/\.\d+/, '')}`,
  ];
  await context.output.write(`${lines.map((line) => escapeControls(line)).join('\n')}\n`);
  if ((options.token ?? options.tokenFile) !== undefined)
    context.note('Commands use the sign-in only without --token-file, LOGBOOM_TOKEN and LOGBOOM_TOKEN_FILE.');
  if (addresses.length === 0)
    context.note('The cluster advertises no usable address: sign in with --address HOST:PORT.');
  else if (!signIn.covers(options.address))
    context.note(`To use it: export LOGBOOM_ADDRESS=${escapeControls(addresses.join(','))}`);
}

const browserWaitMs = 15 * 60_000;

/**
 * Sends the person to the provider, and gets its response back: on a loopback port (RFC 8252), or pasted.
 *
 * Returns the fields for `/v1/sign-in/finish`. The response is useless without the flow token, which stays here.
 */
async function authorize(
  context: CommandContext,
  hasBrowser: boolean,
  start: (port: number) => Promise<{ readonly url: string; readonly flow_token: string }>,
): Promise<object> {
  const server = hasBrowser ? createServer().listen(0, '127.0.0.1') : undefined;
  try {
    if (server) await once(server, 'listening');
    const started = await start(server ? (server.address() as AddressInfo).port : 0);
    const url = new URL(started.url);
    // The system would open a file or a program just as readily.
    if (secureBaseUrl(url.origin) === undefined)
      throw new CommandError('NOT_SIGNED_IN', 'the provider has no https URL');
    context.io.stderr.write(`Open this link to sign in:\n\n  ${url.href}\n\n`);
    if (server) openBrowser(url, context.io);
    return { flow_token: started.flow_token, response: await receive(context, url.searchParams.get('state'), server) };
  } finally {
    server?.close();
    server?.closeAllConnections();
  }
}

function openBrowser({ href }: URL, { env }: CommandIo): void {
  const program = env['BROWSER'] || (process.platform === 'darwin' ? 'open' : 'xdg-open');
  // The printed link serves where no browser starts.
  spawn(program, [href], { stdio: 'ignore', detached: true })
    .on('error', () => {})
    .unref();
}

function receive({ io, signal }: CommandContext, state: string | null, server: Server | undefined): Promise<string> {
  const isOurs = (response: string): boolean => new URLSearchParams(response).get('state') === state;
  const prompt = server
    ? 'Waiting for the browser. Or paste the code that it shows: '
    : 'Paste the code that it shows: ';
  const lines = createInterface({ input: io.stdin, output: io.stderr, terminal: canAsk(io), prompt });
  return new Promise<string>((resolve, reject) => {
    const giveUp = (): void => reject(new CommandError('NOT_SIGNED_IN', 'the sign-in was not completed'));
    if (signal.aborted) giveUp();
    signal.addEventListener('abort', giveUp);
    setTimeout(giveUp, browserWaitMs).unref();
    lines.on(server ? 'SIGINT' : 'close', giveUp).on('line', (line) => {
      if (isOurs(line.trim())) return resolve(line.trim());
      io.stderr.write('That is not the code of this sign-in. Copy all of it.\n');
      lines.prompt();
    });
    lines.prompt();
    server?.on('request', ({ url = '' }, answer) => {
      const response = url.slice(url.indexOf('?') + 1);
      answer.writeHead(isOurs(response) ? 200 : 400, { 'content-type': 'text/plain', 'cache-control': 'no-store' });
      if (isOurs(response)) answer.end('You can close this tab and return to the terminal.\n', () => resolve(response));
      else answer.end('This is not the sign-in that the command waits for.\n');
    });
  }).finally(() => {
    lines.close();
    io.stderr.write('\n');
  });
}
