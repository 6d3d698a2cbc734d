/** Asks every node which other nodes it reaches, so that a diagnosis finds the same cuts on any node. */
import * as z from 'zod';
import { SingleFlight } from '../../../lib/async/background-jobs.js';
import { ifInTime } from '../../../lib/async/if-in-time.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { Reach } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { serveJsonCall, type JsonCall, type PeerCalls } from '../../cluster/index.js';
import type { CallContext } from '../common/context.js';
import type { RemoteCalls } from '../forwarding/remote-calls.js';
import type { ClusterNodes } from './cluster-nodes.js';

/** The time suffices to open a secure connection to another continent. */
const pingMs = 2000;
const surveyMs = 3000;

export interface ReachSurveyParts {
  readonly clock: Clock;
  readonly nodeId: () => NodeId;
  readonly nodes: Pick<ClusterNodes, 'known' | 'isLinked'>;
  readonly peers: PeerCalls;
  readonly remote: Pick<RemoteCalls, 'noAnswerFrom'>;
}

export class ReachSurvey {
  readonly #parts: ReachSurveyParts;
  readonly #ask: JsonCall<NodeId, Reach>;
  readonly #pinging = new SingleFlight<Reach>();

  constructor(parts: ReachSurveyParts) {
    this.#parts = parts;
    const ids = z.array(z.number());
    this.#ask = serveJsonCall<NodeId, Reach>(parts.peers, {
      name: 'reach',
      request: z.custom<NodeId>(Number.isInteger),
      answer: z.object({ disconnected: ids, answering: ids, silent: ids }),
      timeoutMs: surveyMs,
      handle: (nodeId) => this.#reachOf(nodeId),
    });
  }

  /** A node that is down, or of release 0.5.0, has no reach in the result. */
  async collect({ signal, deadlineUnixMs }: CallContext): Promise<ReadonlyMap<number, Reach | undefined>> {
    const { clock, nodeId, nodes } = this.#parts;
    const ms = Math.min(surveyMs, Math.max(0, deadlineUnixMs - clock.wallMs()) / 2);
    const others = nodes.known.map(({ id }) => id);
    const linked = others.filter((id) => nodes.isLinked(id));
    // The other nodes relay the question to one that this node is cut off from.
    const reachOf = (id: NodeId): Promise<Reach> =>
      nodes.isLinked(id) ? this.#reachOf(id) : Promise.any(linked.map((relay) => this.#ask(relay, id)));
    const entries = [nodeId(), ...others].map(
      async (id) => [id, await ifInTime(clock, { ms, signal }, () => reachOf(id))] as const,
    );
    return new Map(await Promise.all(entries));
  }

  #reachOf(nodeId: NodeId): Promise<Reach> {
    return nodeId === this.#parts.nodeId() ? this.#pinging.run(() => this.#pingAll()) : this.#ask(nodeId, nodeId);
  }

  /** A node without a peer connection gets no ping, because one that is down would delay every diagnosis. */
  async #pingAll(): Promise<Reach> {
    const { nodes, remote } = this.#parts;
    const reach = { disconnected: [] as number[], answering: [] as number[], silent: [] as number[] };
    const pings = nodes.known.map(async ({ id, advertisedAddresses: [address] }) => {
      if (!nodes.isLinked(id)) reach.disconnected.push(id);
      else if (address !== undefined) {
        const noAnswer = await remote.noAnswerFrom({ nodeId: id, address }, pingMs);
        if (noAnswer === undefined) reach.answering.push(id);
        // A failure with a code, such as a rejected certificate, is no matter of the network.
        else if (noAnswer.code === undefined) reach.silent.push(id);
      }
    });
    await Promise.all(pings);
    for (const ids of Object.values(reach)) ids.sort((left, right) => left - right);
    return reach;
  }
}
