/**
 * The numbers that must not be mixed up, as branded types. All are safe integers: at a million entries per second an
 * LSN needs 285 years to leave the range of exact doubles, and numbers are many times cheaper than bigint in V8.
 */
declare const brand: unique symbol;
type Branded<Name extends string> = number & { readonly [brand]: Name };

/** The index of an entry in one partition's replicated log; the first entry is 1, and 0 means "before the first". */
export type Lsn = Branded<'Lsn'>;
/** The position of a record in its stream, counted from 0 without gaps. */
export type Seq = Branded<'Seq'>;
/** A Raft term, which is 0 before the first election. */
export type Term = Branded<'Term'>;
/** The id of a partition. 0 is the metadata partition, and stream partitions count from 1. */
export type PartitionId = Branded<'PartitionId'>;
/** The id of a node, counted from 1. */
export type NodeId = Branded<'NodeId'>;
/** The id of a replica in its Raft group, counted from 1 and never reused. 0 means none. */
export type ReplicaId = Branded<'ReplicaId'>;

export const asLsn = (value: number): Lsn => value as Lsn;
export const asSeq = (value: number): Seq => value as Seq;
export const asTerm = (value: number): Term => value as Term;
export const asPartitionId = (value: number): PartitionId => value as PartitionId;
export const asNodeId = (value: number): NodeId => value as NodeId;
export const asReplicaId = (value: number): ReplicaId => value as ReplicaId;

export const noReplica = asReplicaId(0);
