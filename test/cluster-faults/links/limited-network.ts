/** A network whose links between nodes can be limited. Clients always have links without a limit. */

export interface Limit {
  readonly megabits: number;
  /** `pair` limits each direction between two nodes, and `uplink` all that a node sends to the others. */
  readonly scope: 'pair' | 'uplink';
  /** The queue before a link holds what the link carries in this time. */
  readonly queueMs: number;
}

export interface Place {
  readonly host: string;
  readonly port: number;
  readonly namespace: string | undefined;
  /** Clients call this address. */
  readonly address: string;
  /** These go to Node.js itself. */
  readonly nodeFlags: readonly string[];
}

export interface LimitedNetwork {
  /** Node 1 has the first place. */
  readonly places: readonly Place[];
  /** The share of a link's rate that is left by the headers of packets. */
  readonly payloadShare: number;
  /** Undefined lifts the limit. */
  limit(limit: Limit | undefined): void;
  /** Returns the bytes of TCP's payload that have reached the node from other nodes. */
  bytesTo(id: number): number;
  remove(): void;
}

export const bytesPerSecondOf = ({ megabits }: Limit): number => (megabits * 1e6) / 8;

export const queueBytesOf = (limit: Limit): number => Math.ceil((bytesPerSecondOf(limit) * limit.queueMs) / 1000);

export const idsUpTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index + 1);
