/** The appends of one connection. They share an append session, which is open while any of them is in flight. */
import { orAborted } from '../../../../lib/async/abort.js';
import type { Api, AppendSession, RequestContext } from '../../../../server/api/for-protocols.js';
import type { RequestInit, ResponseOf } from '../../../../lib/proto/methods.js';

export interface Sent<Result> {
  readonly stored: Promise<Result>;
}

interface Open {
  readonly session: AppendSession;
  users: number;
  /** This promise resolves when the last append has been handed to the session, or abandoned. */
  lastSend: Promise<unknown>;
}

export class AppendPipeline {
  readonly #api: Api;
  readonly #context: RequestContext;
  #open: Open | undefined;

  constructor(api: Api, context: RequestContext) {
    this.#api = api;
    this.#context = context;
  }

  /** Resolves when the append's order is fixed. An append may still be stored after the signal has aborted. */
  send(request: RequestInit<'Append'>, signal: AbortSignal): Promise<Sent<ResponseOf<'Append'>>> {
    const open = (this.#open ??= {
      session: this.#api.openAppendSession(this.#context),
      users: 0,
      lastSend: Promise.resolve(),
    });
    const { session } = open;
    open.users += 1;
    const sent = open.lastSend.then(async () => {
      await orAborted(session.ready(), signal);
      return { stored: orAborted(session.append({ ...request, fromKafka: true, paced: true }), signal) };
    });
    open.lastSend = sent.catch(() => {});
    const leave = (): void => {
      if (--open.users > 0) return;
      // A session that has failed is replaced in this way too.
      this.#open = undefined;
      void session.close();
    };
    sent.then(({ stored }) => stored).then(leave, leave);
    return sent;
  }
}
