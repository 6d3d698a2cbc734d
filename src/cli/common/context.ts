import { existsSync } from 'node:fs';
import { InvalidArgumentError, Option, type Command } from 'commander';
import { parseBytes, parseDurationMs, parseRate, type Quantity } from '../../lib/base/units.js';
import type { ClientPorts } from '../../client/common/ports.js';
import type { ClientOptions, CredentialOptions, LogboomClient, TailOptions } from '../../client/index.js';
import { parseRequestTime } from '../../lib/parsers/time/request-time.js';
import { completeAddresses, defaultAddress } from './address.js';
import { escapeQuotedControls, makePalette, type Palette } from './format.js';
import { hasOwnHint, setHint, UsageError } from './failure.js';
import { stateHome } from './home-paths.js';
import { Output, type CommandIo } from './io.js';
import { suggestName } from './stream-names.js';

export type OutputFormat = 'text' | 'json' | 'raw' | 'csv';

/** Options that every client command takes. */
export interface CommonOptions {
  readonly address: string;
  readonly output: OutputFormat;
  readonly deadline: number;
  readonly tls?: boolean;
  readonly tlsCa?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly tlsServerName?: string;
  readonly tokenFile?: string;
  readonly allowPlaintextToken?: boolean;
  /** The value of LOGBOOM_TOKEN. There is no flag for it, because every user of a machine can see command lines. */
  readonly token?: string;
  /** The directory of `logboom login`, which follows from the environment. */
  readonly signInDirectory?: string | undefined;
}

export interface CommandContext {
  readonly io: CommandIo;
  readonly output: Output;
  readonly format: OutputFormat;
  /** `palette` is for standard output, and `messagePalette` for standard error. */
  readonly palette: Palette;
  readonly messagePalette: Palette;
  /** The width that tables must fit; undefined when standard output is no terminal. */
  readonly columns: number | undefined;
  /** Aborts when the user interrupts or the output is closed. */
  readonly signal: AbortSignal;
  /** Prints a line on standard error. With JSON output it prints nothing, so that both streams can be parsed. */
  note(text: string): void;
}

const textOrJson: readonly OutputFormat[] = ['text', 'json'];

export function outputOption({ env }: CommandIo, formats = textOrJson): Option {
  return new Option('-o, --output <format>', 'output format; also LOGBOOM_OUTPUT')
    .choices(formats)
    .default(formats.find((format) => format === env['LOGBOOM_OUTPUT']) ?? 'text');
}

export const jsonOption = (): Option => new Option('--json', 'the same as --output json').implies({ output: 'json' });

/** Adds `--address`, `--output`, `--deadline`, and the TLS and token options. */
export function withCommonOptions(command: Command, io: CommandIo, formats = textOrJson): Command {
  const address = new Option(
    '--address <host:port,...>',
    'node to connect to; further nodes are tried if it does not respond',
  ).default(io.env['LOGBOOM_ADDRESS'] || defaultAddress, `LOGBOOM_ADDRESS, or ${defaultAddress}`);
  const deadline = durationOption('--deadline', 'timeout for each call to the server', '10s');
  return withCredentialOptions(command.addOption(address).addOption(outputOption(io, formats)).addOption(deadline), io);
}

/** Returns `--deadline` only if the user gave it. Calls that may take long use this, and so have no default deadline. */
export const givenDeadline = (command: Command): number | undefined =>
  command.getOptionValueSource('deadline') === 'default' ? undefined : command.opts<CommonOptions>().deadline;

/** The help of a command that uses {@link givenDeadline} must not promise the usual default. */
export function describeDefaultDeadline(command: Command, description: string): void {
  const deadline = command.options.find(({ long }) => long === '--deadline');
  if (deadline) deadline.defaultValueDescription = description;
}

function withCredentialOptions(command: Command, { env }: CommandIo): Command {
  const fromVariable = (flags: string, description: string, variable: string): Option => {
    const option = new Option(flags, `${description}; also ${variable}`);
    return env[variable] ? option.default(env[variable], variable) : option;
  };
  const token = env['LOGBOOM_TOKEN'] || undefined;
  if (token !== undefined) command.setOptionValueWithSource('token', token, 'env');
  command.setOptionValueWithSource('signInDirectory', stateHome(env, 'sign-ins'), 'default');
  const tokenFile = '--token-file <file>';
  const aboutTokenFile = 'file with the access token (or set LOGBOOM_TOKEN)';
  return command
    .option('--tls', 'use TLS, and verify the server with the CAs that Node.js trusts')
    .addOption(
      fromVariable('--tls-ca <file>', 'use TLS, and verify the server with these CA certificates', 'LOGBOOM_TLS_CA'),
    )
    .addOption(
      fromVariable('--tls-cert <file>', 'client certificate for mutual TLS, with --tls-key', 'LOGBOOM_TLS_CERT'),
    )
    .addOption(fromVariable('--tls-key <file>', 'private key for --tls-cert', 'LOGBOOM_TLS_KEY'))
    .option('--tls-server-name <name>', 'name to expect in the server’s certificate, instead of the host of --address')
    .addOption(
      token === undefined
        ? fromVariable(tokenFile, aboutTokenFile, 'LOGBOOM_TOKEN_FILE')
        : new Option(tokenFile, aboutTokenFile),
    )
    .option('--allow-plaintext-token', 'allow sending the token to other machines without TLS');
}

function credentialOptions(options: CommonOptions): CredentialOptions {
  const { tls, tlsCa: caFile, tlsCert: certFile, tlsKey: keyFile, tlsServerName: serverName } = options;
  const isTls = tls === true || [caFile, certFile, keyFile, serverName].some((option) => option !== undefined);
  const { token, tokenFile, allowPlaintextToken } = options;
  // A flag wins over a variable.
  const shown = tokenFile === undefined ? { token } : { tokenFile };
  return { ...shown, allowPlaintextToken, tls: isTls && { caFile, certFile, keyFile, serverName } };
}

export function makeContext(io: CommandIo, format: OutputFormat): CommandContext {
  const output = new Output(io.stdout);
  const coloured = (stream: { readonly isTTY?: boolean }): boolean =>
    stream.isTTY === true && !io.env['NO_COLOR'] && io.env['TERM'] !== 'dumb';
  return {
    io,
    output,
    format,
    palette: makePalette(coloured(io.stdout)),
    messagePalette: makePalette(coloured(io.stderr)),
    columns: io.stdout.isTTY === true ? io.stdout.columns || 80 : undefined,
    signal: AbortSignal.any([io.interrupted, output.closed]),
    note: (text) => {
      if (format !== 'json') io.stderr.write(`${text}\n`);
    },
  };
}

/** Unlike a note, a warning is written in every output format. */
export function warn({ io, format, messagePalette }: CommandContext, warning: string): void {
  io.stderr.write(format === 'json' ? toJsonLine({ warning }) : `${messagePalette.yellow(`warning: ${warning}`)}\n`);
}

/** Prints `value` as a line of JSON, or else `text` and a line feed. */
export function printResult({ format, output }: CommandContext, value: object, text: string): Promise<void> {
  return output.write(format === 'json' ? toJsonLine(value) : `${text}\n`);
}

/** Returns the callbacks with which a command that follows records says that it waits for the server. */
export const interruptionNotes = (context: CommandContext): Pick<TailOptions, 'onInterruption' | 'onResumption'> => ({
  onInterruption: (error) => context.note(context.messagePalette.yellow(`${error.message}; resuming`)),
  onResumption: () => context.note(context.messagePalette.green('resumed')),
});

const optionsWithSignIn = new WeakSet<CommonOptions>();

/** Whether `withClient` has sent a token for these options, so that a list may lack what the token may not see. */
export const hasSentToken = (options: CommonOptions): boolean =>
  (options.token ?? options.tokenFile) !== undefined || optionsWithSignIn.has(options);

/** A person is waiting, so an unreachable server is reported quickly, but only after every address was tried. */
export const quickRetry = ({ address }: CommonOptions): ClientOptions['retry'] => ({
  attemptsMax: Math.max(4, address.split(',').length + 1),
});

/** Runs `action` with a client, which is closed afterwards. Without a token it uses the cluster's stored sign-in. */
export async function withClient<Result>(
  options: CommonOptions,
  action: (client: LogboomClient) => Promise<Result>,
  more: ClientOptions = {},
  ports?: ClientPorts,
): Promise<Result> {
  const { token, tokenFile, signInDirectory = '' } = options;
  const run = (chosen: CommonOptions): Promise<Result> => runWithClient(chosen, action, more, ports);
  if ((token ?? tokenFile) !== undefined || !existsSync(signInDirectory)) return run(options);
  const { adviseOnSignIns, StoredSignIn } = await import('./stored-sign-in.js');
  const all = await StoredSignIn.list(signInDirectory);
  const signIn = all.find((each) => each.covers(options.address));
  try {
    // A sign-in does not choose the address, or a script for the local node would change another cluster.
    if (signIn === undefined) return await run(options);
    optionsWithSignIn.add(options);
    const { tls, tlsFiles } = signIn.cluster;
    const signedIn = { ...(tls && tlsFiles), ...options, ...(tls && { tls }), tokenFile: signIn.tokenFile };
    return await signIn.renewDuring(() => run(signedIn));
  } catch (error) {
    adviseOnSignIns(error, signIn, all);
    throw error;
  }
}

async function runWithClient<Result>(
  options: CommonOptions,
  action: (client: LogboomClient) => Promise<Result>,
  more: ClientOptions,
  ports: ClientPorts | undefined,
): Promise<Result> {
  // The import is lazy, because the help does not need gRPC.
  const { isLogboomError, LogboomClient, noLogger } = await import('../../client/index.js');
  const open = (): LogboomClient => {
    try {
      return new LogboomClient(
        {
          address: completeAddresses(options.address),
          deadlineMs: options.deadline,
          ...credentialOptions(options),
          retry: quickRetry(options),
          // The client's warnings are for programmers.
          logger: noLogger,
          ...more,
        },
        ports,
      );
    } catch (error) {
      if (isLogboomError(error, 'INVALID_ARGUMENT'))
        throw new UsageError('address' in error.facts ? `--address, LOGBOOM_ADDRESS: ${error.message}` : error.message);
      throw error;
    }
  };
  const client = open();
  try {
    return await action(client);
  } catch (error) {
    if (isLogboomError(error) && !hasOwnHint(error)) {
      const hint = await suggestName(client, error, 'stream');
      if (hint !== undefined) setHint(error, hint);
    }
    throw error;
  } finally {
    await client.close().catch(() => {});
  }
}

/** Formats a value as one line of JSON, with field names in snake case as in the API. */
export function toJsonLine(value: unknown): string {
  return `${JSON.stringify(value, (_, inner: unknown) => snakeKeys(inner))}\n`;
}

/** Like {@link toJsonLine}, and also escapes the control characters that JSON allows, because a terminal would act on them. */
export const toEscapedJsonLine = (value: unknown): string => `${escapeQuotedControls(toJsonLine(value).trimEnd())}\n`;

function snakeKeys(value: unknown): unknown {
  if (value === null || typeof value !== 'object' || Array.isArray(value)) return value;
  if (verbatim.has(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, inner]) => [key.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`), inner]),
  );
}

const verbatim = new WeakSet<object>();

/** Marks an object whose keys are data, not field names. */
export function asData<Value extends object>(value: Value): Value {
  verbatim.add(value);
  return value;
}

// commander turns the errors of these argument parsers into usage errors that name the option.

export function countArgument(text: string): number {
  if (!/^\d{1,16}$/.test(text) || !Number.isSafeInteger(Number(text)))
    throw new InvalidArgumentError('it is not a whole number');
  return Number(text);
}

export function positiveArgument(text: string): number {
  const value = countArgument(text);
  if (value === 0) throw new InvalidArgumentError('it must be at least 1');
  return value;
}

function accepted(quantity: Quantity): number {
  if (typeof quantity !== 'number') throw new InvalidArgumentError(`it ${quantity.problem}`);
  return quantity;
}

export function durationArgument(text: string): number {
  return accepted(parseDurationMs(text));
}

/** The help shows the default as it is written here. */
export function durationOption(flag: string, description: string, usual: string): Option {
  return new Option(`${flag} <duration>`, description)
    .argParser(durationArgument)
    .default(durationArgument(usual), usual);
}

/** Returns Unix milliseconds. A duration means that long ago. */
export function timeArgument(text: string): number {
  return accepted(parseLocalTime(text, Date.now()));
}

/** Returns Unix milliseconds. A duration means that long from now. */
export function futureTimeArgument(text: string): number {
  return accepted(parseLocalTime(text, Date.now(), 'future'));
}

/** Collects the values of an option that may be given several times. */
export const repeatedArgument = (text: string, earlier: readonly string[] = []): string[] => [...earlier, text];

export function rateArgument(text: string): number {
  return accepted(parseRate(text));
}

export function sizeArgument(text: string): number {
  return accepted(parseBytes(text));
}

/** Commands take local time, and count in milliseconds since the Unix epoch. */
export function parseLocalTime(text: string, nowMs: number, direction?: 'past' | 'future'): Quantity {
  const time = parseRequestTime(text, nowMs, 'local', direction);
  return 'problem' in time ? time : time.unixMs;
}
