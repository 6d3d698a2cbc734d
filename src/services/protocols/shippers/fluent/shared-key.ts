/**
 * The handshake by which both sides prove that they know the shared key:
 *
 *     server   ["HELO", {nonce, auth, keepalive}]
 *     sender   ["PING", hostname, salt, digest, user, password]
 *     server   ["PONG", isAccepted, reason, hostname, digest]
 */
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto';
import { Packr } from 'msgpackr';
import { isLogboomError, LogboomError } from '../../../../lib/base/errors.js';
import { WatchedFiles } from '../../../../server/auth/watched-files.js';
import { PackReader } from './message-pack.js';
import type { Socket } from 'node:net';
import type { Environment } from '../../../../lib/base/ports/environment.js';
import type { MessageReader } from './message-reader.js';

const setting = 'fluent.sharedKeyFile';
const pingBytesMax = 4096;
/** Senders refuse a server that has their own host name, which a node on their machine would have. */
const serverName = 'logboom-server';
const packr = new Packr({ useRecords: false, variableMapSize: true });

export class SharedKey {
  readonly #file: WatchedFiles<string>;
  #key = '';

  constructor(environment: Environment, path: string) {
    const parse = ([bytes]: readonly Buffer[]): string => {
      const key = String(bytes).trim();
      if (key !== '') return key;
      throw new LogboomError('CONFIGURATION_INVALID', `${setting}: ${path} is empty`, {
        facts: { setting, file: path },
      });
    };
    this.#file = new WatchedFiles(environment, { what: 'fluent', files: [{ setting, path }], parse });
  }

  /** @throws LogboomError CONFIGURATION_INVALID */
  async load(): Promise<void> {
    this.#key = await this.#file.load();
  }

  /**
   * Returns false if the sender left without a message, as Fluentd's heartbeat does.
   *
   * @throws LogboomError TOKEN_MISSING, TOKEN_INVALID, and the errors of the reader
   */
  async admit(socket: Socket, messages: MessageReader): Promise<boolean> {
    const nonce = randomBytes(12).toString('base64');
    socket.write(packr.pack(['HELO', { nonce, auth: '', keepalive: true }]));
    const ping = await messages.next(pingBytesMax, 1).catch((error: unknown) => {
      throw isLogboomError(error, 'REQUEST_TOO_LARGE') ? noKey() : error;
    });
    if (ping === undefined) return false;
    const reader = new PackReader(ping.bytes);
    reader.next();
    const [type, hostname, salt, digest] = Array.from({ length: 4 }, () => reader.nextBytes());
    if (type?.toString() !== 'PING' || !hostname || !salt || !digest) throw noKey();
    this.#key = (await this.#file.reload()) ?? this.#key;
    const digestOf = (name: Buffer | string): string =>
      createHash('sha512').update(salt).update(name).update(nonce).update(this.#key).digest('hex');
    const expected = Buffer.from(digestOf(hostname));
    if (digest.length !== expected.length || !timingSafeEqual(digest, expected)) {
      const message = `the sender's shared key is not the one in ${setting}`;
      socket.write(packr.pack(['PONG', false, message, '', '']));
      throw new LogboomError('TOKEN_INVALID', message);
    }
    socket.write(packr.pack(['PONG', true, '', serverName, digestOf(serverName)]));
    return true;
  }
}

const noKey = (): LogboomError =>
  new LogboomError('TOKEN_MISSING', `the sender has no shared key: give it the one in ${setting}`);
