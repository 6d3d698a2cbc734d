/** Machines outside of the cluster, on which the product's own client runs. */
import { LogboomClient } from '../../src/client/index.js';
import type { Logger } from '../../src/lib/base/ports/logger.js';
import { methods } from '../../src/lib/proto/methods.js';
import { appendSessionRequest } from '../../src/lib/proto/hot-messages.js';
import type { ClientCompressor, ClientPorts } from '../../src/client/common/ports.js';
import type { RandomStream } from '../engine/random.js';
import { clientAddressOf } from '../network/addresses.js';
import { grpcClientsOf, type CallWatcher } from '../network/grpc.js';
import type { Sockets } from '../network/sockets.js';
import type { Cluster } from '../nodes/cluster.js';
import { NodeClock } from '../nodes/node-clock.js';
import { compressRuns, SimulatedCompressor } from '../simulated-compressor.js';

/** Machines below are nodes. */
export const firstMachine = 100;
const skewMsMax = 60_000;

class ClientSideCompressor extends SimulatedCompressor implements ClientCompressor {
  load(): Promise<void> {
    return Promise.resolve();
  }

  compressNow(bytes: Uint8Array): Uint8Array {
    return compressRuns(bytes);
  }

  close(): void {}
}

export interface ClientProcess {
  readonly client: LogboomClient;
  /** Pausing it stops the process. */
  readonly clock: NodeClock;
  readonly ports: ClientPorts;
}

interface ProcessOptions {
  readonly name: string;
  readonly watch?: CallWatcher;
  /** A process that outlives the cluster connects through these. */
  readonly sockets?: Pick<Sockets, 'connect'>;
}

/** A client that knows all nodes there will ever be, on a machine of its own. */
export function clientOn(cluster: Cluster, id: number, random: RandomStream, name: string): LogboomClient {
  return processOn(cluster, id, random, { name }).client;
}

/** The same, with the means to stop its process and to watch its calls. */
export function processOn(
  cluster: Cluster,
  id: number,
  random: RandomStream,
  { name, watch, sockets = cluster.sockets }: ProcessOptions,
): ClientProcess {
  const { world, nodes } = cluster;
  const clock = new NodeClock(world, random.between(-skewMsMax, skewMsMax), 0, id * 131);
  const setTimer = clock.setTimer.bind(clock);
  const endpoint = { machine: firstMachine + id, inProcess: clock.inProcess };
  const ports: ClientPorts = {
    clock: {
      wallMs: () => clock.wallMs(),
      monotonicMs: () => clock.monotonicMs(),
      setTimer,
      setAwaitedTimer: setTimer,
    },
    makeGrpcClient: grpcClientsOf(
      { sockets, clock, endpoint },
      (path, message) => {
        if (path !== methods.AppendSession.path) return;
        const { appends } = appendSessionRequest.decode(message);
        if (appends.length > 1) cluster.count('messages with several appends');
      },
      watch,
    ),
    makeCompressor: () => new ClientSideCompressor(clock),
    endTurn: (callback) => void world.after(0, () => clock.inProcess(callback)),
    letSend: () => world.sleep(0),
    random: () => random.fraction(),
    makeId: () => `${id}x${random.nextUint32().toString(16)}`,
    warn: (message) => tell(message),
  };
  const tell = (message: string, fields: object = {}): void => {
    if (cluster.isWatched) cluster.remark(0, `${name}: ${message} ${textOf(fields)}`);
  };
  const logger: Logger = { debug: tell, info: tell, warn: tell, error: tell, child: () => logger };
  const options = {
    logger,
    addresses: random.shuffled(nodes).map((node) => clientAddressOf(node.id)),
    codec: random.pick(['zstd', 'none'] as const),
  };
  return { client: new LogboomClient(options, ports), clock, ports };
}

const textOf = (fields: object): string =>
  Object.entries(fields)
    .map(([name, value]) => `${name}=${value instanceof Error ? value.message : JSON.stringify(value)}`)
    .join(' ');
