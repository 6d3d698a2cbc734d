/** Sends the person to the provider, and gets its response back: on a loopback port (RFC 8252), or pasted. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createInterface } from 'node:readline';
import { secureBaseUrl } from '../../lib/base/address.js';
import { canAsk } from '../common/ask.js';
import type { CommandContext } from '../common/context.js';
import { CommandError } from '../common/failure.js';
import type { CommandIo } from '../common/io.js';

const waitMs = 15 * 60_000;

/** Returns the fields for `/v1/sign-in/finish`. The response is useless without the flow token, which stays here. */
export async function authorize(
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
    setTimeout(giveUp, waitMs).unref();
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
