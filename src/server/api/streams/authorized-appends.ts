import { LogboomError } from '../../../lib/base/errors.js';
import { ProtobufError, ProtobufReader } from '../../../lib/base/protobuf.js';
import type { Requirement } from '../../auth/permissions.js';
import { encodeAppendSessionError } from '../wire/responses.js';
import type { Caller } from '../../auth/authenticator.js';
import type { AppendQueuePosition, SessionAppends, SessionAppendRequest } from '../common/session-appends.js';

export const sessionRequirement: Requirement = { on: 'each-message', anyOf: ['append'] };

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/**
 * Passes on only those appends of a session for whose stream the caller has the append permission. Any other gets an
 * error response, which does not end the session. A name is decoded only when it differs from that of the previous
 * message.
 */
export function authorizedAppends(
  caller: Caller,
  appends: SessionAppends,
  publicError: (error: unknown) => LogboomError,
): SessionAppends {
  return caller.isUnlimited ? appends : new AuthorizedAppends(caller, appends, publicError);
}

class AuthorizedAppends implements SessionAppends {
  readonly #caller: Caller;
  readonly #appends: SessionAppends;
  readonly #publicError: (error: unknown) => LogboomError;
  #lastName: Uint8Array | undefined;
  #lastStream = '';

  constructor(caller: Caller, appends: SessionAppends, publicError: (error: unknown) => LogboomError) {
    this.#caller = caller;
    this.#appends = appends;
    this.#publicError = publicError;
  }

  answer(request: SessionAppendRequest, signal: AbortSignal, queuePosition: AppendQueuePosition): Promise<Buffer> {
    try {
      this.#caller.require(sessionRequirement, this.#streamOf(request.append));
    } catch (error) {
      queuePosition.done();
      return Promise.resolve(encodeAppendSessionError(request.requestId, this.#publicError(error)));
    }
    return this.#appends.answer(request, signal, queuePosition);
  }

  close(): void {
    this.#appends.close();
  }

  /** Reads the name as the code that carries out the append will: the last occurrence of field 1 counts. */
  #streamOf(append: Uint8Array): string {
    try {
      const name = nameBytesOf(append);
      if (this.#lastName !== undefined && Buffer.compare(name, this.#lastName) === 0) return this.#lastStream;
      this.#lastStream = utf8.decode(name);
      // The name is copied, which a Buffer's `slice` would not do, so that the session does not keep the whole message
      // in memory.
      this.#lastName = Uint8Array.from(name);
      return this.#lastStream;
    } catch (error) {
      // The decoder throws a TypeError for invalid UTF-8.
      if (!(error instanceof ProtobufError) && !(error instanceof TypeError)) throw error;
      throw new LogboomError('INVALID_ARGUMENT', 'the AppendRequest is malformed or names no stream', {
        cause: error,
      });
    }
  }
}

/** @throws ProtobufError */
function nameBytesOf(append: Uint8Array): Uint8Array {
  let name: Uint8Array = new Uint8Array(0);
  const reader = new ProtobufReader(append);
  while (reader.next()) {
    if (reader.field === 1) name = reader.bytes();
    else reader.skip();
  }
  return name;
}
