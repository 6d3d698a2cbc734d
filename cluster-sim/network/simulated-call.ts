/** One call between nodes, on both sides. It takes the control connection, except for a large response in the background. */
import { LogboomError } from '../../src/lib/base/errors.js';
import type { NodeId } from '../../src/lib/base/ids.js';
import type { Timer } from '../../src/lib/base/ports/clock.js';
import { decodeError, encodeError } from '../../src/core/transport/common/error-codec.js';
import { nodeUnreachable } from '../../src/core/transport/common/failures.js';
import type { Hello } from '../../src/core/transport/common/identity.js';
import type { PeerCallOptions } from '../../src/core/transport/common/types.js';
import type { LinkEnd } from './link-end.js';

export interface CallRequest extends PeerCallOptions {
  readonly machine: number;
  readonly toNodeId: NodeId | undefined;
  readonly method: string;
  readonly request: Uint8Array;
  /** Something has arrived from the other process. */
  readonly onHeard?: () => void;
}

export class SimulatedCall {
  readonly response: Promise<Uint8Array>;
  readonly #caller: LinkEnd;
  readonly #request: CallRequest;
  readonly #hello: Hello;
  readonly #timeoutMs: number;
  readonly #deadline: Timer;
  #resolve: (response: Uint8Array) => void = () => {};
  #reject: (error: LogboomError) => void = () => {};
  /** This tells the other side that nobody waits for its deferred response. */
  #endDeferred: (() => void) | undefined;
  #isTaken = false;
  #isOver = false;

  constructor(caller: LinkEnd, request: CallRequest) {
    const { clock, options } = caller.parts;
    const { machine, method, signal, timeoutMs = options.callDeadlineMs } = request;
    this.#caller = caller;
    this.#request = request;
    this.#hello = caller.helloTo(request.toNodeId);
    this.#timeoutMs = timeoutMs;
    this.response = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    this.#deadline = clock.setTimer(timeoutMs, () =>
      this.fail(new LogboomError('DEADLINE_EXCEEDED', `${method} did not answer within ${timeoutMs} ms`)),
    );
    if (signal?.aborted === true) this.#cancel();
    else {
      signal?.addEventListener('abort', this.#cancel, { once: true });
      caller.transmit(machine, request.request.length, (target) => this.#serve(target), this.#onLost);
    }
  }

  fail(error: LogboomError): void {
    this.#end();
    this.#reject(error);
  }

  #succeed(response: Uint8Array): void {
    this.#end();
    this.#resolve(response);
  }

  #end(): void {
    this.#isOver = true;
    this.#deadline.cancel();
    this.#request.signal?.removeEventListener('abort', this.#cancel);
    this.#endDeferred?.();
  }

  readonly #cancel = (): void =>
    this.fail(new LogboomError('CANCELLED', `the caller of ${this.#request.method} cancelled the call`));

  /** A real connection delivers a frame in the end, or is closed when its pings stay unanswered. */
  readonly #onLost = (): void => {
    if (!this.#caller.isRunning) return;
    const { clock, options } = this.#caller.parts;
    clock.setTimer(options.pingTimeoutMs, () =>
      this.fail(nodeUnreachable(`${this.#request.method} was lost on its way`, 'unknown')),
    );
  };

  #serve(target: LinkEnd | undefined): void {
    // A connection repeats nothing: only the network of the simulation does.
    if (this.#isTaken) return;
    this.#isTaken = true;
    const { machine, method, request } = this.#request;
    if (target === undefined) {
      const refuse = (): void => this.fail(nodeUnreachable(`no process on machine ${machine}`, 'not-sent'));
      return this.#caller.answer(machine, 0, refuse, this.#onLost);
    }
    target.serve(method, request, this.#hello, this.#timeoutMs).then(
      (response) => {
        if (target.isRunning && !this.#defer(target, response))
          this.#tell(response.length, () => this.#succeed(response));
      },
      (error: unknown) => target.isRunning && this.#tellError(target.errorOf(error)),
    );
  }

  /** Returns false if the response must take the control connection. */
  #defer(target: LinkEnd, body: Uint8Array): boolean {
    const caller = this.#caller;
    const data = target.dataTo(this.#hello.nodeId);
    const isLarge = this.#request.isBackground === true && body.length > target.parts.undeferredBytesMax;
    if (!isLarge || data === undefined || this.#isOver || !caller.isRunning) return false;
    const id = caller.nextAnswerId();
    const ending = new AbortController();
    caller.expectedAnswers.set(id, (response) => this.#succeed(response));
    this.#endDeferred = () => {
      caller.expectedAnswers.delete(id);
      ending.abort();
    };
    data.sender.offerAnswer({ id, body, signal: ending.signal, onLost: (error) => this.#tellError(error) });
    data.writeSoon();
    this.#tell(0, () => this.#deadline.cancel());
    return true;
  }

  #tellError(error: LogboomError): void {
    const told = encodeError(error);
    this.#tell(told.length, () => this.fail(decodeError(told)));
  }

  #tell(bytes: number, take: () => void): void {
    const arrive = (): void => {
      this.#request.onHeard?.();
      take();
    };
    this.#caller.answer(this.#request.machine, bytes, arrive, this.#onLost);
  }
}
