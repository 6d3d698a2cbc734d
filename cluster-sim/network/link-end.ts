/** What a call and a data connection see of the links of the process at either end. */
import type { LogboomError } from '../../src/lib/base/errors.js';
import type { NodeId } from '../../src/lib/base/ids.js';
import type { Environment } from '../../src/lib/base/ports/environment.js';
import type { DataSender } from '../../src/core/transport/common/data-sender.js';
import type { PartitionMessage } from '../../src/core/transport/common/frame.js';
import type { Hello } from '../../src/core/transport/common/identity.js';
import type { LinkOptions } from '../../src/core/transport/common/options.js';
import type { World } from '../engine/world.js';
import type { NodeClock } from '../nodes/node-clock.js';
import type { Network } from './network.js';

export interface LinkEndParts {
  readonly fabric: { readonly world: World; readonly network: Network; hasPower(machine: number): boolean };
  readonly environment: Pick<Environment, 'random' | 'clock' | 'crc32'>;
  readonly options: LinkOptions;
  /** A larger response to a background call takes the data connection. */
  readonly undeferredBytesMax: number;
  readonly clock: NodeClock;
}

export interface LinkEnd {
  readonly machine: number;
  readonly parts: LinkEndParts;
  readonly isRunning: boolean;
  readonly expectedAnswers: Map<number, (body: Uint8Array) => void>;
  nextAnswerId(): number;
  helloTo(toNodeId: NodeId | undefined): Hello;
  dataTo(nodeId: NodeId | undefined): { readonly sender: DataSender; writeSoon(): void } | undefined;
  transmit(machine: number, bytes: number, arrive: (target: LinkEnd | undefined) => void, onLost?: () => void): void;
  answer(from: number, bytes: number, arrive: () => void, onLost?: () => void): void;
  take(from: NodeId, deliveries: readonly PartitionMessage[]): void;
  serve(name: string, request: Uint8Array, hello: Hello, timeoutMs: number): Promise<Uint8Array>;
  errorOf(error: unknown): LogboomError;
}
