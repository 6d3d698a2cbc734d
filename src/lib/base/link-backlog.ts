/** What waits for the link to another node, as one partition sees it. It carries backpressure to Raft and to senders. */
export interface LinkBacklog {
  /** Whether Raft may hand the link more entries of the partition. It asks again at the follower's next response. */
  readonly takesEntries: boolean;
  /** The same for entries that are committed already. Their bound holds however many partitions catch up. */
  readonly takesCommitted: boolean;
  /** The link needs so many more bytes of new appends to stay busy. It is full if this is not positive. */
  readonly roomBytes: number;
  /** An append of up to so many bytes passes what waits, so it need not be held back even if the link is full. */
  readonly passingBytes: number;
  /** Whether entries wait that are committed already, in any partition. */
  readonly isCatchingUp: boolean;
}
