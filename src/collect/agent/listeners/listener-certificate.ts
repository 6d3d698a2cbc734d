/** The certificate that the agent's listeners present. Its files are read again when they change. */
import { readFile } from 'node:fs/promises';
import { readAuthorities, readOwnCertificate, requireUsable } from '../../../server/auth/certificates.js';
import { WatchedFiles } from '../../../server/auth/watched-files.js';
import { DiskError } from '../../../lib/base/ports/disk.js';
import { noMetrics } from '../../../lib/base/ports/metrics.js';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { nodeClock } from '../../../lib/platform/node-clock.js';
import type { TlsOptions } from 'node:tls';
import type { Logger } from '../../../lib/base/ports/logger.js';
import type { ListenerTls } from '../../../services/protocols/common/listener.js';

export interface CertificateFiles {
  readonly certificateFile: string;
  readonly keyFile: string;
  /** If set, senders must present a certificate from one of these authorities. */
  readonly clientCaFile?: string | undefined;
}

const checkEveryMs = 1000;

const disk = {
  readFile: (path: string): Promise<Buffer> =>
    readFile(path).catch((cause: NodeJS.ErrnoException) => {
      const code = cause.code === 'ENOENT' || cause.code === 'EACCES' ? cause.code : 'EOTHER';
      throw new DiskError(code, path, cause.message, { cause });
    }),
};

/** @throws LogboomError CONFIGURATION_INVALID naming setting, file and what to do */
export async function watchCertificate(
  { certificateFile, keyFile, clientCaFile }: CertificateFiles,
  logger: Logger,
): Promise<ListenerTls & { stop(): Promise<void> }> {
  const certificate = { setting: 'listeners.certificateFile', path: certificateFile };
  const key = { setting: 'listeners.keyFile', path: keyFile };
  const clientCa = clientCaFile === undefined ? undefined : { setting: 'listeners.clientCaFile', path: clientCaFile };
  const parse = (bytes: readonly Buffer[]): TlsOptions => {
    const [cert, keyBytes, ca] = bytes as [Buffer, Buffer, Buffer];
    readOwnCertificate({ certificate, key }, { certificate: cert, key: keyBytes }, nodeClock.wallMs());
    if (clientCa !== undefined) readAuthorities(clientCa, ca, nodeClock.wallMs());
    const options = { cert, key: keyBytes, ...(clientCa && { ca, requestCert: true, rejectUnauthorized: true }) };
    requireUsable(certificate, options);
    return options;
  };
  const files = new WatchedFiles(
    { disk, logger, metrics: noMetrics },
    { what: 'tls', files: [certificate, key, ...(clientCa === undefined ? [] : [clientCa])], parse },
  );
  let options = await files.load();
  const callbacks: (() => void)[] = [];
  const rounds = new PeriodicTask(nodeClock, checkEveryMs, async () => {
    const renewed = await files.reload();
    if (renewed === undefined) return;
    options = renewed;
    for (const callback of callbacks) callback();
  });
  rounds.run('later');
  return { options: () => options, onRenewal: (callback) => void callbacks.push(callback), stop: () => rounds.stop() };
}
