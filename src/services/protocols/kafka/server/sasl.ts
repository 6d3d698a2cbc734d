/** SASL/PLAIN (RFC 4616) on one connection. The password is a token, and the user name is ignored. */
import { isLogboomError, LogboomError } from '../../../../lib/base/errors.js';
import { ErrorCode, errorMessageOf } from '../wire/error-codes.js';
import { handler, type Handler } from '../wire/handler.js';
import { saslAuthenticate, saslHandshake } from './messages.js';
import type { Authenticator, Caller } from '../../../../server/auth/authenticator.js';

const mechanisms = ['PLAIN'];

export class Sasl {
  authorization: string | undefined;
  /** If this is set, the session closes the connection after it has sent the response. */
  failure: unknown;
  readonly handlers: readonly Handler[];
  readonly #authenticator: Authenticator;
  readonly #onWithdrawn: (error: LogboomError) => void;
  #next: 'handshake' | 'bare token' | 'token' | 'nothing' = 'handshake';
  #caller: Caller | undefined;

  /** @param onWithdrawn called when the token is revoked or expires */
  constructor(authenticator: Authenticator, onWithdrawn: (error: LogboomError) => void) {
    this.#authenticator = authenticator;
    this.#onWithdrawn = onWithdrawn;
    this.handlers = [
      handler(saslHandshake, ({ mechanism }, { version }) => ({
        errorCode: this.#handshake(mechanism, version),
        mechanisms,
      })),
      handler(saslAuthenticate, ({ authBytes }) => {
        if (this.#next !== 'token') return { errorCode: ErrorCode.illegalSaslState };
        try {
          this.authenticate(authBytes);
          return {};
        } catch (error) {
          this.failure = error;
          // Clients give up after any error code here, but connect again if the connection just closes.
          if (isLogboomError(error, 'ACCESS_UNAVAILABLE')) throw error;
          return { errorCode: ErrorCode.saslAuthenticationFailed, errorMessage: errorMessageOf(error) };
        }
      }),
    ];
  }

  /** If tokens are off, clients need not authenticate, and any password will do. */
  get isAdmitted(): boolean {
    return this.#authenticator.isOpen || this.#caller !== undefined;
  }

  /** After a handshake of version 0, the token comes in a frame without a header. */
  get awaitsBareToken(): boolean {
    return this.#next === 'bare token';
  }

  /** @throws LogboomError TOKEN_MISSING, TOKEN_INVALID, TOKEN_EXPIRED */
  authenticate(message: Buffer): void {
    this.#next = 'nothing';
    if (this.#authenticator.isOpen) return;
    const [, , token = '', ...rest] = message.toString().split('\0', 4);
    if (rest.length > 0 || !/^[!-~]+$/.test(token)) {
      throw new LogboomError('TOKEN_MISSING', 'the SASL password must be a token and nothing else');
    }
    const authorization = `Bearer ${token}`;
    this.#caller = this.#authenticator.enter(saslAuthenticate.name, authorization, this.#onWithdrawn);
    this.authorization = authorization;
  }

  close(): void {
    this.#caller?.leave();
  }

  #handshake(mechanism: string, version: number): ErrorCode {
    if (this.#next !== 'handshake') return ErrorCode.illegalSaslState;
    if (!mechanisms.includes(mechanism)) {
      const asked = JSON.stringify(mechanism.slice(0, 40));
      this.failure = new LogboomError('TOKEN_MISSING', `the SASL mechanism ${asked} is not supported: use PLAIN`);
      return ErrorCode.unsupportedSaslMechanism;
    }
    this.#next = version === 0 ? 'bare token' : 'token';
    return ErrorCode.none;
  }
}
