/** Loads the tokens and certificates of a node's listeners at startup, and reloads them when their files change. */
import type { SecureContextOptions, TlsOptions } from 'node:tls';
import { credentials, ServerCredentials, type ChannelCredentials } from '@grpc/grpc-js';
import { LogboomError } from '../../lib/base/errors.js';
import { PeriodicTask } from '../../lib/async/periodic-task.js';
import { isCertifiedFor, type LinkTls } from '../../core/transport/index.js';
import {
  expiryOf,
  findMissingUsage,
  readAuthorities,
  readOwnCertificate,
  requireIssuedBy,
  requireUsable,
} from './certificates.js';
import { openAuthenticator, TokenAuthenticator, type Authenticator } from './authenticator.js';
import { TokenTable } from './token-table.js';
import { parseTokensFile } from './tokens-file.js';
import { WatchedFiles, type NamedFile } from './watched-files.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { Gauge } from '../../lib/base/ports/metrics.js';
import { advertisedLinkAddress, isListed, type Configuration, type ListedNode } from '../config/index.js';
import type { CertificateProblem, KeyUsage, OwnCertificate } from './certificates.js';
import { tlsCredentials } from '../../client/common/tls-credentials.js';

/** The interval for polling the files. A revocation takes effect within about this time after a file is replaced. */
const checkEveryMs = 1000;
const renewalWarningMs = 14 * 24 * 3600 * 1000;

type SecurityEnvironment = Pick<Environment, 'clock' | 'disk' | 'logger' | 'metrics'>;

interface CheckedCertificate {
  readonly own: OwnCertificate;
  /** A problem causes only a warning, because a single node works with a certificate that other nodes would refuse. */
  readonly problem: CertificateProblem | undefined;
}

/** The TLS files of the gRPC listener: its certificate and key, the CAs of clients, and the CAs of other nodes. */
interface GrpcTls extends CheckedCertificate {
  readonly clientCa: Buffer | undefined;
  readonly nodeCa: Buffer | undefined;
}

interface LinkCertificates extends CheckedCertificate {
  readonly certificateAuthority: Buffer;
}

/** gRPC credentials that can be replaced while the server listens. Open connections are not affected. */
class ReplaceableCredentials extends ServerCredentials {
  constructor(context: SecureContextOptions, requireCertificate: boolean) {
    super({ requestCert: requireCertificate, rejectUnauthorized: requireCertificate }, context);
  }

  replace(context: SecureContextOptions): void {
    this.updateSecureContextOptions(context);
  }

  override _equals(other: ServerCredentials): boolean {
    return other === this;
  }
}

export class NodeSecurity {
  readonly #environment: SecurityEnvironment;
  readonly #configuration: Configuration;
  readonly #rounds: PeriodicTask;
  readonly #expiry: Gauge;
  readonly #reloads: (() => Promise<void>)[] = [];
  readonly #onLinkRenewal: (() => void)[] = [];
  readonly #onGrpcRenewal: (() => void)[] = [];
  #authenticator: TokenAuthenticator | undefined;
  #tokensFile: WatchedFiles<TokenTable> | undefined;
  #grpc: { tls: GrpcTls; readonly server: ReplaceableCredentials } | undefined;
  #link: LinkCertificates | undefined;
  #linkHosts: readonly { readonly id: number; readonly host: string }[] = [];

  private constructor(environment: SecurityEnvironment, configuration: Configuration) {
    this.#environment = environment;
    this.#configuration = configuration;
    this.#rounds = new PeriodicTask(environment.clock, checkEveryMs, () => this.#check());
    this.followNodes([]);
    this.#expiry = environment.metrics.gauge(
      'logboom_security_certificate_expiry_timestamp_seconds',
      'When the certificate of the node expires, in seconds since the Unix epoch, by listener.',
    );
  }

  /** @throws LogboomError CONFIGURATION_INVALID naming setting, file and what to do */
  static async open(environment: SecurityEnvironment, configuration: Configuration): Promise<NodeSecurity> {
    const security = new NodeSecurity(environment, configuration);
    await security.#openTokens();
    await security.#openGrpcTls();
    await security.#openLinkTls();
    security.#warn();
    return security;
  }

  /** Polls the files for changes until `stop`. */
  run(): void {
    this.#rounds.run('later');
  }

  stop(): Promise<void> {
    return this.#rounds.stop();
  }

  get authenticator(): Authenticator {
    return this.#authenticator ?? openAuthenticator;
  }

  get serverCredentials(): ServerCredentials {
    return this.#grpc?.server ?? ServerCredentials.createInsecure();
  }

  /**
   * The TLS options for the other listeners, which present the same certificate as gRPC, or undefined without TLS.
   * `onGrpcRenewal` reports changes.
   */
  get serverTlsOptions(): TlsOptions | undefined {
    if (this.#grpc === undefined) return undefined;
    const { tls } = this.#grpc;
    const requestCert = tls.clientCa !== undefined;
    return { ...contextOf(tls), requestCert, rejectUnauthorized: requestCert };
  }

  /** Returns the credentials for gRPC calls to other nodes. If clients need a certificate, the node presents its own. */
  channelCredentials(): ChannelCredentials {
    if (this.#grpc === undefined) return credentials.createInsecure();
    const { own, nodeCa, clientCa } = this.#grpc.tls;
    if (clientCa === undefined) return tlsCredentials(nodeCa ?? null);
    return tlsCredentials(nodeCa ?? null, own.key, own.certificate);
  }

  /** The problems of the certificates that are in use. */
  get certificateProblems(): CertificateProblem[] {
    return [this.#grpc?.tls.problem, this.#link?.problem].filter((problem) => problem !== undefined);
  }

  /** Returns undefined when links are not encrypted. */
  get linkTls(): LinkTls | undefined {
    if (this.#link === undefined) return undefined;
    const current = (): LinkCertificates => this.#link as LinkCertificates;
    const { linkServerName } = this.#configuration.cluster;
    return {
      get certificate() {
        return current().own.certificate;
      },
      get key() {
        return current().own.key;
      },
      get certificateAuthority() {
        return current().certificateAuthority;
      },
      serverName: linkServerName === '' ? undefined : linkServerName,
      namesOf: (nodeId) =>
        linkServerName === ''
          ? this.#linkHosts.filter(({ id }) => nodeId === undefined || id === nodeId).map(({ host }) => host)
          : [linkServerName],
    };
  }

  /**
   * Updates the hosts against which peers' certificates are checked: those of the nodes in the metadata, and of
   * `cluster.nodes`.
   */
  followNodes(nodes: readonly ListedNode[]): void {
    const all = [...this.#configuration.cluster.nodes, ...nodes];
    this.#linkHosts = all.map(({ id, linkAddress }) => ({ id, host: hostOf(linkAddress) }));
  }

  /** Calls back after certificates of links have changed. */
  onLinkRenewal(callback: () => void): void {
    this.#onLinkRenewal.push(callback);
  }

  /** Calls back after the result of `channelCredentials` has changed. */
  onGrpcRenewal(callback: () => void): void {
    this.#onGrpcRenewal.push(callback);
  }

  async #openTokens(): Promise<void> {
    const path = this.#configuration.security.tokensFile;
    if (path === '') return;
    const files = this.#watch({
      what: 'tokens',
      files: [{ setting: 'security.tokensFile', path }],
      parse: ([bytes]) => new TokenTable(parseTokensFile(path, String(bytes))),
      apply: (table) => this.#authenticator?.replace(table),
    });
    this.#tokensFile = files;
    this.#authenticator = new TokenAuthenticator(this.#environment, await files.load());
  }

  async #openGrpcTls(): Promise<void> {
    const { certificateFile, keyFile, clientCaFile, nodeCaFile } = this.#configuration.tls;
    if (certificateFile === '') return;
    const certificate = { setting: 'tls.certificateFile', path: certificateFile };
    const key = { setting: 'tls.keyFile', path: keyFile };
    const clientCa = { setting: 'tls.clientCaFile', path: clientCaFile };
    const nodeCa = { setting: 'tls.nodeCaFile', path: nodeCaFile };
    const optional = [clientCa, nodeCa].filter(({ path }) => path !== '');
    const isAlsoClient = clientCaFile !== '' && isListed(this.#configuration);
    const usages: KeyUsage[] = isAlsoClient ? ['serverAuth', 'clientAuth'] : ['serverAuth'];
    const files = this.#watch({
      what: 'tls',
      files: [certificate, key, ...optional],
      parse: (bytes): GrpcTls => {
        const [certificateBytes, keyBytes, ...rest] = bytes as [Buffer, Buffer, ...Buffer[]];
        const own = this.#readOwn({ certificate, key }, certificateBytes, keyBytes);
        const authority = (file: NamedFile): Buffer | undefined => {
          const found = rest[optional.indexOf(file)];
          if (found !== undefined) readAuthorities(file, found, this.#nowMs);
          return found;
        };
        const problem = findMissingUsage(certificate, own.chain, usages, 'clients or other nodes');
        const tls = { own, problem, clientCa: authority(clientCa), nodeCa: authority(nodeCa) };
        requireUsable(certificate, contextOf(tls));
        return tls;
      },
      apply: (tls) => {
        if (this.#grpc === undefined) return;
        this.#grpc.tls = tls;
        this.#grpc.server.replace(contextOf(tls));
        this.#noteInForce('grpc', tls);
        for (const callback of this.#onGrpcRenewal) callback();
      },
    });
    const tls = await files.load();
    this.#grpc = { tls, server: new ReplaceableCredentials(contextOf(tls), tls.clientCa !== undefined) };
    this.#noteInForce('grpc', tls);
  }

  async #openLinkTls(): Promise<void> {
    const { linkCertificateFile, linkKeyFile, linkCaFile } = this.#configuration.cluster;
    if (linkCertificateFile === '') return;
    const certificate = { setting: 'cluster.linkCertificateFile', path: linkCertificateFile };
    const key = { setting: 'cluster.linkKeyFile', path: linkKeyFile };
    const ca = { setting: 'cluster.linkCaFile', path: linkCaFile };
    const files = this.#watch({
      what: 'links',
      files: [certificate, key, ca],
      parse: (bytes): LinkCertificates => {
        const [certificateBytes, keyBytes, certificateAuthority] = bytes as [Buffer, Buffer, Buffer];
        const own = this.#readOwn({ certificate, key }, certificateBytes, keyBytes);
        const authorities = readAuthorities(ca, certificateAuthority, this.#nowMs);
        requireIssuedBy(certificate, own, ca, authorities);
        this.#requireOwnName(certificate, own);
        requireUsable(certificate, { cert: own.certificate, key: own.key, ca: certificateAuthority });
        const candidates = [...own.chain, ...authorities];
        const problem = findMissingUsage(certificate, candidates, ['serverAuth', 'clientAuth'], 'other nodes');
        return { own, problem, certificateAuthority };
      },
      apply: (link) => {
        this.#link = link;
        this.#noteInForce('links', link);
        for (const callback of this.#onLinkRenewal) callback();
      },
    });
    this.#link = await files.load();
    this.#noteInForce('links', this.#link);
  }

  /**
   * Rejects a certificate that does not cover this node's name. Otherwise the other nodes would refuse this one, and
   * the cause would be easy to miss in their logs.
   */
  #requireOwnName({ setting, path }: NamedFile, { chain }: OwnCertificate): void {
    const { cluster, nodeId } = this.#configuration;
    const address = isListed(this.#configuration) ? advertisedLinkAddress(this.#configuration) : '';
    const own = address === '' ? undefined : hostOf(address);
    const name = cluster.linkServerName === '' ? own : cluster.linkServerName;
    const [leaf] = chain;
    if (name === undefined || leaf === undefined || isCertifiedFor(leaf, name)) return;
    throw new LogboomError(
      'CONFIGURATION_INVALID',
      `${setting}: ${path} is a certificate for ${leaf.subjectAltName ?? 'no name'}, and other nodes know node ${nodeId} as ${name} ` +
        '(cluster.nodes, advertisedAddresses, or cluster.linkServerName): issue the certificate for that name',
      { facts: { setting, file: path, name } },
    );
  }

  #readOwn(
    files: { readonly certificate: NamedFile; readonly key: NamedFile },
    certificate: Buffer,
    key: Buffer,
  ): OwnCertificate {
    return readOwnCertificate(files, { certificate, key }, this.#nowMs);
  }

  #watch<Content>({
    apply,
    ...options
  }: {
    readonly what: string;
    readonly files: readonly NamedFile[];
    readonly parse: (bytes: readonly Buffer[]) => Content;
    readonly apply: (content: Content) => void;
  }): WatchedFiles<Content> {
    const files = new WatchedFiles(this.#environment, options);
    this.#reloads.push(async () => {
      const content = await files.reload();
      if (content !== undefined) apply(content);
    });
    return files;
  }

  async #check(): Promise<void> {
    this.#authenticator?.endExpired();
    for (const reload of this.#reloads) await reload();
    if (this.#authenticator !== undefined) this.#authenticator.isFileRefused = this.#tokensFile?.isRefused === true;
  }

  #noteInForce(listener: 'grpc' | 'links', { own, problem }: CheckedCertificate): void {
    if (problem !== undefined) {
      this.#environment.logger.warn(
        'a certificate lacks a key usage: replace it with one that has extendedKeyUsage=serverAuth,clientAuth',
        { listener, detail: problem.message },
      );
    }
    const [leaf] = own.chain;
    if (leaf === undefined) return;
    const expiresMs = expiryOf(leaf);
    this.#expiry.set(expiresMs / 1000, { listener });
    if (expiresMs - this.#nowMs > renewalWarningMs) return;
    this.#environment.logger.warn('a certificate expires soon', {
      listener,
      expires: new Date(expiresMs).toISOString(),
    });
  }

  /** Warns about settings that are allowed, but may be a mistake. */
  #warn(): void {
    const { advertisedAddresses } = this.#configuration;
    const { logger } = this.#environment;
    if (this.#authenticator !== undefined && isListed(this.#configuration) && this.#link === undefined) {
      logger.warn(
        'clients need tokens, but the peer port needs no certificate: anyone who can reach it bypasses authentication',
        {
          setting: 'cluster.linkCertificateFile',
        },
      );
    }
    const leaf = this.#grpc?.tls.own.chain[0];
    for (const address of leaf === undefined ? [] : advertisedAddresses) {
      if (isCertifiedFor(leaf as NonNullable<typeof leaf>, hostOf(address))) continue;
      logger.warn('the gRPC certificate does not cover an advertised address: clients will reject it', {
        address,
        certified: leaf?.subjectAltName,
      });
    }
  }

  get #nowMs(): number {
    return this.#environment.clock.wallMs();
  }
}

function contextOf({ own, clientCa }: GrpcTls): SecureContextOptions {
  return { cert: own.certificate, key: own.key, ...(clientCa === undefined ? {} : { ca: clientCa }) };
}

/** Returns the host of `HOST:PORT`. An IPv6 address keeps its brackets. */
const hostOf = (address: string): string => address.slice(0, address.lastIndexOf(':'));
