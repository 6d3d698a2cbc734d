import { status } from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';
import { nodePorts, type ClientPorts } from '../../src/client/common/ports.js';
import { LogboomClient } from '../../src/client/index.js';

interface Interruption {
  readonly method: string;
  readonly event: () => Promise<unknown>;
  readonly isMeant: (request: Buffer) => boolean;
}

/** A client between whose attempts at a request a test lets something happen. */
export class InterruptedClient {
  readonly client: LogboomClient;
  #next: Interruption | undefined;

  constructor(address: string) {
    const makeGrpcClient: ClientPorts['makeGrpcClient'] = (...args) => {
      const channel = nodePorts.makeGrpcClient(...args);
      const send = channel.makeUnaryRequest.bind(channel) as (...args: unknown[]) => unknown;
      const makeUnaryRequest = (path: string, ...rest: unknown[]): unknown => {
        const next = this.#next;
        if (!next || !path.endsWith(`/${next.method}`) || !next.isMeant(rest[2] as Buffer)) return send(path, ...rest);
        this.#next = undefined;
        const answer = rest.at(-1) as (error: object) => void;
        void next.event().finally(() => answer({ code: status.UNAVAILABLE, details: 'interrupted' }));
        return { cancel: () => {} };
      };
      return Object.assign(channel, { makeUnaryRequest });
    };
    this.client = new LogboomClient({ address }, { ...nodePorts, makeGrpcClient });
    onTestFinished(() => this.client.close());
  }

  /** The next attempt at the method is not sent, and fails after `event` as if the node were down. */
  readonly interrupt = (
    method: string,
    event: Interruption['event'],
    isMeant: Interruption['isMeant'] = () => true,
  ): void => {
    this.#next = { method, event, isMeant };
  };
}
