/**
 * The sign-ins that `logboom login` has stored. Each has a JSON file, and a token file that the client reads again when
 * it changes. Commands need no lock, because the cluster gives simultaneous renewals the same answer.
 */
import { hash, randomUUID } from 'node:crypto';
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { completeAddresses } from './address.js';
import { CommandError, describeFailure, isTokenRefusal, setHint } from './failure.js';
import { escapeControls } from './format.js';

export interface TlsFiles {
  readonly tlsCa?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
}

/** The answer of `/v1/sign-in/finish` and `/v1/sign-in/renew`. */
export interface SessionJson {
  readonly name: string;
  readonly roles: readonly string[];
  readonly token: string;
  readonly renewal_token?: string;
  readonly renew_in_ms: number;
  readonly expires_in_ms: number;
  readonly ends_in_ms: number;
}

export interface SignedInCluster {
  readonly url: string;
  /** These consoles of the same cluster renew the sign-in while `url` is down. */
  readonly otherUrls: readonly string[];
  /** The token is used only for these gRPC addresses. */
  readonly addresses: readonly string[];
  readonly tls: boolean;
  readonly tlsFiles: TlsFiles;
}

interface Content {
  readonly version: 1;
  readonly cluster: SignedInCluster;
  readonly session: SessionJson;
  /** The times in `session` count from this one. */
  readonly receivedUnixMs: number;
}

const requestTimeoutMs = 15_000;
const checkIntervalMs = 250;
const retryMs = 5000;

const isEnded = (error: unknown): boolean => error instanceof CommandError && error.reason === 'SIGN_IN_REFUSED';

/** @throws CommandError with the node's reason, or UNREACHABLE */
export async function signInStep<Answer>(url: string, files: TlsFiles, step: string, fields: object): Promise<Answer> {
  const { smallFetch } = await import('../../lib/platform/outgoing/small-fetch.js');
  const { proxyNote, throughProxy } = await import('../../lib/platform/outgoing/proxy-rule.js');
  const [extraCa, cert, key] = await Promise.all(
    [files.tlsCa, files.tlsCert, files.tlsKey].map(async (file) =>
      file === undefined ? undefined : readFile(file, 'utf8'),
    ),
  );
  const hint =
    "Check the console's address (port 7403 by default). A private CA needs --tls-ca FILE at `logboom login`. `logboom logout` forgets a sign-in.";
  const response = await smallFetch(new URL(`v1/sign-in/${step}`, url), {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ console_url: url, ...fields }),
    signal: AbortSignal.timeout(requestTimeoutMs),
    tls: { extraCa, cert, key },
  }).catch((error: NodeJS.ErrnoException) => {
    const cause = `${error.message || error.code}${proxyNote(new URL(url), error)}`;
    throw new CommandError('UNREACHABLE', `the sign-in cannot reach ${url}: ${cause}`, hint);
  });
  const answer = (await response.json().catch(() => null)) as { error?: { reason?: string; message: string } } | null;
  if (response.ok && answer !== null) return answer as Answer;
  const { reason, message = '' } = answer?.error ?? {};
  if (reason === undefined)
    throw new CommandError(
      'UNREACHABLE',
      `${url} does not answer as a node does (status ${response.status})${throughProxy(new URL(url))}`,
      hint,
    );
  throw new CommandError(reason, message, reason === 'SIGN_IN_REFUSED' ? `Run \`logboom login ${url}\`.` : undefined);
}

export class StoredSignIn {
  readonly tokenFile: string;
  readonly #file: string;
  #content: Content;

  /** The one that lasts longest comes first. Ended ones stay until `logout`, so that commands can say what is wrong. */
  static async list(directory: string): Promise<StoredSignIn[]> {
    const names = (await readdir(directory).catch(() => [])).filter((name) => name.endsWith('.json'));
    const contents = await Promise.all(names.map((name) => readContent(path.join(directory, name))));
    return contents
      .flatMap((content) => (content === undefined ? [] : new StoredSignIn(directory, content)))
      .sort((left, right) => right.unixMs('ends') - left.unixMs('ends'));
  }

  static async create(directory: string, cluster: SignedInCluster, session: SessionJson): Promise<StoredSignIn> {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const signIn = new StoredSignIn(directory, { version: 1, cluster, session, receivedUnixMs: Date.now() });
    await signIn.#save();
    return signIn;
  }

  private constructor(directory: string, content: Content) {
    const stem = path.join(directory, hash('sha256', content.cluster.url).slice(0, 16));
    this.#file = `${stem}.json`;
    this.tokenFile = `${stem}.token`;
    this.#content = content;
  }

  get cluster(): SignedInCluster {
    return this.#content.cluster;
  }

  get session(): SessionJson {
    return this.#content.session;
  }

  unixMs(event: 'renew' | 'expires' | 'ends'): number {
    return this.#content.receivedUnixMs + this.session[`${event}_in_ms`];
  }

  /** Whether every address of an `--address` belongs to the cluster. */
  covers(list: string): boolean {
    return completeAddresses(list)
      .split(',')
      .every((address) => this.cluster.addresses.includes(address));
  }

  /** Gets the current token from the cluster. */
  async renew(): Promise<void> {
    // Another command may have renewed it, and an outdated renewal token would end the sign-in.
    const stored = await readContent(this.#file);
    if (stored === undefined) throw new CommandError('SIGN_IN_REFUSED', 'you have signed out');
    this.#content = stored;
    const answer = await this.#call<SessionJson>('renew');
    const isCurrent = (await readContent(this.#file))?.session.renewal_token === stored.session.renewal_token;
    this.#content = { ...stored, session: { ...stored.session, ...answer }, receivedUnixMs: Date.now() };
    if (answer.renewal_token !== undefined && isCurrent) await this.#save();
  }

  /** Runs `action`, and keeps a valid token in the token file meanwhile. */
  async renewDuring<Result>(action: () => Promise<Result>): Promise<Result> {
    await this.#renewIfDue().catch((error: unknown) => {
      const isUnsaved = error instanceof CommandError && error.reason === 'STATE_DIRECTORY_UNUSABLE';
      if (isEnded(error) || isUnsaved || this.unixMs('expires') <= Date.now()) throw error;
    });
    const done = new AbortController();
    const renewing = this.#keepRenewing(done.signal);
    try {
      return await action();
    } finally {
      done.abort();
      // The answer to a renewal that is under way must be stored.
      await renewing;
    }
  }

  /** The files are deleted even if the cluster cannot be told. */
  async end(): Promise<void> {
    await this.#call('end').finally(() => this.#delete());
  }

  async #renewIfDue(): Promise<void> {
    if (this.unixMs('renew') <= Date.now()) await this.renew();
  }

  /** This polls the wall clock, because a long timer stands still while a laptop sleeps. */
  async #keepRenewing(signal: AbortSignal): Promise<void> {
    let delayMs = checkIntervalMs;
    while (await setTimeout(delayMs, true, { signal }).catch(() => false)) {
      // The command itself fails if the token expires.
      delayMs = await this.#renewIfDue().then(
        () => checkIntervalMs,
        () => retryMs,
      );
    }
  }

  async #call<Answer>(step: 'renew' | 'end'): Promise<Answer> {
    const { url, otherUrls, tlsFiles } = this.cluster;
    let failure: unknown;
    // The last attempt recovers a lost answer where there is only one URL.
    for (const each of [url, ...otherUrls, url]) {
      try {
        return await signInStep<Answer>(each, tlsFiles, step, { renewal_token: this.session.renewal_token });
      } catch (error) {
        if (isEnded(error)) throw error;
        failure = error;
      }
    }
    throw failure;
  }

  /** The token comes first, so that a command that finds the sign-in renewed also finds its token. */
  async #save(): Promise<void> {
    await writeSecret(this.tokenFile, this.session.token);
    await writeSecret(this.#file, JSON.stringify(this.#content));
  }

  async #delete(): Promise<void> {
    for (const file of [this.#file, this.tokenFile]) await rm(file, { force: true });
  }
}

/** Advises on a command's failure that the sign-in it `used`, or one for another address, may explain. */
export function adviseOnSignIns(error: unknown, used: StoredSignIn | undefined, all: readonly StoredSignIn[]): void {
  if (used !== undefined) {
    if (isTokenRefusal(error)) setHint(error as Error, `Sign in again: \`logboom login ${used.cluster.url}\`.`);
    return;
  }
  const { reason, hint = '' } = describeFailure(error);
  if (reason !== 'UNREACHABLE' && reason !== 'TOKEN_MISSING') return;
  const offers = all.map(({ cluster: { url, addresses } }) =>
    addresses.length === 0
      ? `To use your sign-in to ${url}, repeat \`logboom login\` with --address HOST:PORT.`
      : `To use your sign-in to ${url}: export LOGBOOM_ADDRESS=${addresses.join(',')}`,
  );
  setHint(error as Error, [...offers.map((offer) => escapeControls(offer)), hint].join('\n'));
}

/** A damaged file counts as missing, because signing in again replaces it. */
async function readContent(file: string): Promise<Content | undefined> {
  try {
    const content = JSON.parse(await readFile(file, 'utf8')) as Content;
    return content.version === 1 && content.cluster.url && content.session.token ? content : undefined;
  } catch {
    return undefined;
  }
}

async function writeSecret(file: string, text: string): Promise<void> {
  const staging = `${file}.${randomUUID()}`;
  try {
    await writeFile(staging, `${text}\n`, { mode: 0o600, flag: 'wx' });
    await rename(staging, file);
  } catch (error) {
    await rm(staging, { force: true }).catch(() => {});
    const message = `the sign-in cannot be stored in ${file}: ${(error as Error).message}`;
    throw new CommandError('STATE_DIRECTORY_UNUSABLE', message, 'Make it writable, and run `logboom login` again.');
  }
}
