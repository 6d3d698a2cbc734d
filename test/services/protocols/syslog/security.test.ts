/** Tokens, TLS and exposure of the two listeners whose senders show no token. */
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import path from 'node:path';
import { connect } from 'node:tls';
import { expect, test } from 'vitest';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { loadConfiguration } from '../../../../src/server/config/index.js';
import { TestAuthority } from '../../../support/certificates.js';
import { tokensFileOf } from '../../../support/secured-node.js';
import { portOf, Sender, windowOf } from '../../../support/tcp-listeners.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { startTestNode } from '../../../support/test-node.js';
import type { TLSSocket } from 'node:tls';

const load = (...flags: string[]): unknown => loadConfiguration({ flags });
const tls = ['--tls-certificate-file=c', '--tls-key-file=k'];
const mutualTls = [...tls, '--tls-client-ca-file=a'];

test.each(['syslog', 'lumberjack'])(
  '%s needs an identity with tokens, and client certificates beyond loopback',
  (name) => {
    const [enabled, tokens, identity] = [`--${name}-enabled`, '--security-tokens-file=t', `--${name}-token-file=f`];
    const exposed = [enabled, `--${name}-host=0.0.0.0`];
    expect(() => load(enabled, tokens)).toThrow(`set ${name}.tokenFile`);
    expect(() => load(...exposed, ...tls, tokens, identity)).toThrow('without tls.clientCaFile');
    expect(() => load(...exposed, ...mutualTls, `--${name}-tls=false`)).toThrow(`${name}.tls is false`);
    expect(() => load(...exposed, ...mutualTls, tokens, identity)).not.toThrow();
    expect(() => load(...exposed, `--${name}-tls=false`, `--security-allow-insecure-listen=${name}`)).not.toThrow();
  },
);

test('UDP is never secured, and an unknown zone is refused', () => {
  expect(() => load('--syslog-enabled', '--syslog-host=0.0.0.0', ...mutualTls, '--syslog-udp=true')).toThrow(
    'syslog.udp is true',
  );
  expect(() => load('--syslog-enabled', '--syslog-time-zone=Atlantis')).toThrow('there is no zone Atlantis');
});

test('a node demands client certificates, and takes a renewed certificate and a replaced token while it runs', async () => {
  const directory = await temporaryDirectory();
  const file = (name: string): string => path.join(directory, name);
  const authority = new TestAuthority();
  const install = async (commonName: string, token: string | Buffer): Promise<void> => {
    const { certificate, key } = authority.issue(commonName, { hosts: ['127.0.0.1'] });
    for (const [name, text] of Object.entries({ certificate, key, token })) await writeFile(file(name), text);
  };
  await install('old', Buffer.from('\ufeffwithdrawn\r\n', 'utf16le'));
  await writeFile(file('ca'), authority.certificate);
  const grants = [{ streams: '*', rights: ['append', 'admin'] }] as const;
  await writeFile(file('tokens'), tokensFileOf({ senders: { token: 'valid', grants } }));
  const errors: string[] = [];
  const logger = { ...noLogger, error: (message: string) => void errors.push(message), child: () => logger };
  const { node, metrics } = await startTestNode({
    start: { logger },
    flags: [
      ...[`--tls-certificate-file=${file('certificate')}`, `--tls-key-file=${file('key')}`],
      ...[`--tls-client-ca-file=${file('ca')}`, `--security-tokens-file=${file('tokens')}`],
      ...['syslog', 'lumberjack'].flatMap((name) => [`--${name}-enabled`, `--${name}-token-file=${file('token')}`]),
    ],
  });
  expect(errors).toEqual(Array(2).fill(expect.stringContaining('may not append')));
  const { syslog, lumberjack } = node.addresses;
  expect([syslog, lumberjack]).toEqual(Array(2).fill(expect.stringMatching(/^tls:/)));
  const open = async (address: string | undefined, issuer = authority): Promise<Sender> => {
    const { certificate: cert, key } = issuer.issue('sender');
    const sender = new Sender(
      connect({ host: '127.0.0.1', port: portOf(address), ca: authority.certificate, cert, key }),
    );
    await once(sender.socket, 'secureConnect');
    return sender;
  };
  /** The name in the node's certificate, and the acknowledgements of one window. */
  const sendWindow = async (issuer = authority): Promise<unknown[]> => {
    const sender = await open(lumberjack, issuer);
    const name = (sender.socket as TLSSocket).getPeerCertificate().subject.CN;
    sender.socket.end(windowOf(['event']));
    await sender.closed;
    return [name, ...sender.finalAcks];
  };

  await (await open(syslog)).send('<13>waits for a valid token\n');
  expect(await sendWindow()).toEqual(['old']);
  await install('new', '\ufeffvalid\r\n');
  await expect.poll(() => sendWindow(), { interval: 100 }).toEqual(['new', 1]);
  expect(await sendWindow(new TestAuthority())).toEqual(['new']);
  await expect.poll(metrics).toContain('logboom_ingest_records_total{protocol="syslog"} 1\n');
  expect(await metrics()).toContain('refused_requests_total{protocol="lumberjack",reason="INVALID_ARGUMENT"} 1\n');
});
