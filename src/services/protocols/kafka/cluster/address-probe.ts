/** Asks the listener at an address which cluster it belongs to. The probe sends no token, because the listener may be anyone's. */
import { createHash } from 'node:crypto';
import { connect, isIP, type Socket } from 'node:net';
import { connect as connectTls, type TlsOptions } from 'node:tls';
import { apiVersions } from '../server/messages.js';
import { KafkaReader } from '../wire/bytes.js';
import { requestFrame, requestLimits, sizeBytes } from '../wire/frames.js';
import { wireEncodingOf, type AnyApi } from '../wire/schema.js';
import { metadata } from './messages.js';
import type { Broker } from '../wire/handler.js';

/** Only a client of this name gets the cluster's digest, because some clients cannot skip an unknown tag in ApiVersions. */
export const probeName = 'logboom-probe';

/** The result of a probe if this node demands certificates, and the listener hangs up after it has seen the node's. */
export const refusesCertificate = 'refused';

const responseBytesMax = 2 ** 20;
/** The bytes of another protocol hardly repeat this number, and so do not pass for a cluster's name. */
const correlationId = 0x10_9b_00_07;

/** A client without a token may compare clusters, but does not learn their ids. */
export const digestOf = (clusterId: string): string => createHash('sha256').update(clusterId).digest('hex');

/**
 * Returns the digest of the cluster that answers, `refusesCertificate`, or undefined if none names itself.
 *
 * @param tls the options of this node's listener
 */
export async function probeCluster(
  { host, port }: Broker,
  tls: TlsOptions | undefined,
  signal: AbortSignal,
): Promise<string | undefined> {
  // A proxy may end TLS in front of a listener that has none.
  const plainly = tls === undefined ? await ask(connect({ host, port }), signal) : undefined;
  if (plainly !== undefined || signal.aborted) return plainly;
  // Another cluster may have another CA, and the probe has nothing to protect.
  const secure = { cert: tls?.cert, key: tls?.key, rejectUnauthorized: false };
  const socket = connectTls({ host, port, ...secure, ...(isIP(host) === 0 && { servername: host }) });
  let unanswered: string | undefined;
  if (tls?.requestCert) socket.once('secureConnect', () => (unanswered = refusesCertificate));
  return (await ask(socket, signal)) ?? unanswered;
}

async function ask(socket: Socket, signal: AbortSignal): Promise<string | undefined> {
  const close = (): void => void socket.destroy();
  signal.addEventListener('abort', close);
  socket.on('error', close);
  const chunks = socket[Symbol.asyncIterator]() as AsyncIterator<Buffer, undefined>;
  try {
    const software = { clientSoftwareName: probeName, clientSoftwareVersion: '1' };
    socket.write(requestFrame(apiVersions, software, { version: 3, correlationId }));
    const { clusterDigest } = await responseOf(apiVersions, 3, chunks);
    if (clusterDigest !== '') return clusterDigest;
    // Kafka and earlier releases name their cluster only here, and only if they need no token.
    socket.write(requestFrame(metadata, { topics: [] }, { version: 4, correlationId }));
    const { clusterId } = await responseOf(metadata, 4, chunks);
    return digestOf(clusterId ?? '');
  } catch {
    // An address that does not answer proves nothing.
    return undefined;
  } finally {
    signal.removeEventListener('abort', close);
    close();
  }
}

/** The headers of both responses have only a correlation id. */
async function responseOf<Api extends AnyApi>(
  api: Api,
  version: number,
  chunks: AsyncIterator<Buffer, undefined>,
): Promise<NonNullable<Api['response']['types']>['value']> {
  let frame = Buffer.alloc(0);
  while (frame.length < sizeBytes || frame.length < sizeBytes + frame.readInt32BE()) {
    const { value } = await chunks.next();
    if (value === undefined || frame.length > responseBytesMax) throw new Error('no response of Kafka has come');
    frame = Buffer.concat([frame, value]);
  }
  if (frame.readInt32BE(sizeBytes) !== correlationId) throw new Error('the response is not of Kafka');
  const body = frame.subarray(2 * sizeBytes);
  return api.response.read(new KafkaReader(body, requestLimits), wireEncodingOf(api, version));
}
