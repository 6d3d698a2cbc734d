/** The client's credentials: TLS, and the token that each call carries. */
import { readFileSync } from 'node:fs';
import { credentials, Metadata, type ChannelCredentials, type ChannelOptions } from '@grpc/grpc-js';
import { LogboomError, messageOf } from '../../lib/base/errors.js';
import { isLoopback } from '../../lib/base/address.js';
import { decodeTextFile } from '../../lib/base/text-file.js';
import { ClientError } from './errors.js';
import { tlsCredentials } from './tls-credentials.js';

/** Files in PEM form, read again for each new connection. */
export interface TlsOptions {
  /** The certificate authorities for verifying the server. The default is those that Node.js trusts. */
  readonly caFile?: string | undefined;
  /** The client's certificate, for servers that require one. Give `keyFile` with it. */
  readonly certFile?: string | undefined;
  readonly keyFile?: string | undefined;
  /** The name that the server's certificate must carry, where it is not the host of the address. */
  readonly serverName?: string | undefined;
}

export interface CredentialOptions {
  /** `true` enables TLS with the authorities that Node.js trusts. Without this option, connections are unencrypted. */
  readonly tls?: TlsOptions | boolean | undefined;
  /** The token that is sent with every call. */
  readonly token?: string | undefined;
  /** A file that holds the token; read again when it changes, so that a token can be replaced while the client runs. */
  readonly tokenFile?: string | undefined;
  /** Allows sending the token unencrypted beyond this machine, where it can be intercepted. */
  readonly allowPlaintextToken?: boolean | undefined;
}

/** How long the content of a token file is cached. */
const tokenAgeMsMax = 1000;

export class Credentials {
  readonly #tls: TlsOptions | undefined;
  readonly #tokenFile: string | undefined;
  readonly #allowPlaintextToken: boolean;
  readonly #nowMs: () => number;
  #token: string | undefined;
  #tokenReadMs = Number.NEGATIVE_INFINITY;
  #metadata = new Metadata();
  #channelCredentials: ChannelCredentials;

  /** @throws LogboomError INVALID_ARGUMENT naming what cannot be used */
  constructor(options: CredentialOptions, addresses: readonly string[], nowMs: () => number) {
    const { tls, token, tokenFile, allowPlaintextToken = false } = options;
    if (token !== undefined && tokenFile !== undefined) throw invalid('token and tokenFile are both given');
    this.#tls = tls === true ? {} : tls === false ? undefined : tls;
    this.#tokenFile = tokenFile;
    this.#allowPlaintextToken = allowPlaintextToken;
    this.#nowMs = nowMs;
    this.#channelCredentials = this.#readChannelCredentials();
    this.#take(tokenFile === undefined ? token : readToken(tokenFile));
    const exposed = addresses.find((address) => !this.mayUse(address));
    if (exposed !== undefined) throw invalid(plaintextMessage(exposed));
  }

  /** The channel options that the TLS settings require. */
  get channelOptions(): ChannelOptions {
    const serverName = this.#tls?.serverName;
    return serverName === undefined
      ? {}
      : { 'grpc.ssl_target_name_override': serverName, 'grpc.default_authority': serverName };
  }

  /** Returns the credentials for a new connection. Files that have become unreadable do not stop a running client. */
  channelCredentials(): ChannelCredentials {
    try {
      this.#channelCredentials = this.#readChannelCredentials();
    } catch {
      // The previous credentials may still be valid, and the server refuses them if not.
    }
    return this.#channelCredentials;
  }

  /** Returns whether calls may go to the address without exposing the token. */
  mayUse(address: string): boolean {
    const isExposed = this.#token !== undefined && this.#tls === undefined && !this.#allowPlaintextToken;
    return !isExposed || isLoopback(address.slice(0, address.lastIndexOf(':')));
  }

  /**
   * Returns the metadata to send with a call. @throws ClientError UNREACHABLE if the token must not be sent to the
   * address
   */
  metadata(address: string): Metadata {
    if (this.#tokenFile !== undefined && this.#nowMs() - this.#tokenReadMs > tokenAgeMsMax) this.#readAgain();
    if (!this.mayUse(address)) throw new ClientError('UNREACHABLE', plaintextMessage(address));
    return this.#metadata;
  }

  /** Returns whether the token has been replaced since `sent`, in which case a refused call may be retried. */
  hasChangedSince(sent: Metadata): boolean {
    if (this.#tokenFile === undefined) return false;
    this.#readAgain();
    return this.#metadata.get('authorization')[0] !== sent.get('authorization')[0];
  }

  #readAgain(): void {
    try {
      const token = readToken(this.#tokenFile as string);
      if (token !== this.#token) this.#take(token);
      this.#tokenReadMs = this.#nowMs();
    } catch {
      // The file may be in the middle of being replaced, so the previous token stays in use.
      this.#tokenReadMs = this.#nowMs();
    }
  }

  #take(token: string | undefined): void {
    const metadata = new Metadata();
    if (token !== undefined && !/^[\x21-\x7e]{1,4096}$/.test(token))
      throw invalid('the token is not 1 to 4096 printable ASCII characters without spaces');
    if (token !== undefined) metadata.set('authorization', `Bearer ${token}`);
    this.#token = token;
    this.#metadata = metadata;
    this.#tokenReadMs = this.#nowMs();
  }

  #readChannelCredentials(): ChannelCredentials {
    if (this.#tls === undefined) return credentials.createInsecure();
    const { caFile, certFile, keyFile } = this.#tls;
    if ((certFile === undefined) !== (keyFile === undefined))
      throw invalid('tls: the client certificate and its key (certFile, keyFile) must be given together');
    const [ca, key, certificate] = [caFile, keyFile, certFile].map((file) =>
      file === undefined ? null : readBytes(file),
    ) as [Buffer | null, Buffer | null, Buffer | null];
    try {
      return tlsCredentials(ca, key, certificate);
    } catch (error) {
      const files = [caFile, certFile, keyFile].filter((file) => file !== undefined).join(', ');
      throw invalid(`tls: ${files} cannot be used: ${messageOf(error)}`, error);
    }
  }
}

function readToken(file: string): string {
  const token = readBytes(file).toString('utf8').trim();
  if (token === '') throw invalid(`the token file ${file} is empty`);
  return token;
}

function readBytes(file: string): Buffer {
  try {
    return Buffer.from(decodeTextFile(readFileSync(file)));
  } catch (error) {
    throw invalid(`${file} cannot be read: ${messageOf(error)}`, error);
  }
}

function plaintextMessage(address: string): string {
  return (
    `the token is not sent to ${address} unencrypted, because it could be intercepted: use TLS, ` +
    'or allow it explicitly (allowPlaintextToken)'
  );
}

const invalid = (message: string, cause?: unknown): LogboomError =>
  new LogboomError('INVALID_ARGUMENT', message, { cause });
