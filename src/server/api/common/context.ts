/** The context of a call, and the shapes of methods. */
import type { Init } from '../../../lib/proto/codec.js';
import type * as proto from '../../../lib/proto/methods.js';
import type { Caller } from '../../auth/authenticator.js';
import type { StaleView } from './stale-view.js';

/**
 * Says that this node has itself made the batch of an append, and has checked its records before it compressed them. It is in no
 * message and in no header, so that no client can claim it.
 */
export interface OwnBatch {
  /** The CRC-32 of the uncompressed records. */
  readonly contentCrc: number;
}

/**
 * Tells the audit of reads that a call reads a topic or a shard. `page` says that the call continues a query, and `refused`
 * that it asked for a topic which it may not read.
 */
export type OnRead = (stream: string, how?: 'page' | 'refused') => void;

export interface CallContext {
  /**
   * Aborts when the caller is gone or its deadline passed, with a LogboomError as reason. It also aborts after a call
   * has ended normally.
   */
  readonly signal: AbortSignal;
  /**
   * Calls back once, when the response was sent or the caller is gone. Call it when the response is ready: from then on
   * the caller has a limited time to read it while others wait for the memory.
   */
  readonly onFinished: (callback: () => void) => void;
  /**
   * Applies the time limit of `onFinished` to one message of a stream. Call the returned function when the message has
   * been sent.
   */
  readonly limitSending: () => () => void;
  /** The deadline is Infinity if the caller gave none. */
  readonly deadlineUnixMs: number;
  /** `Bearer TOKEN`, as the caller sent it; it is shown to the node that the call is forwarded to. */
  readonly authorization: string | undefined;
  /** Another node sent the call: it is not forwarded again. */
  readonly isForwarded: boolean;
  /** Code in this node made the call, so the response crosses no network. */
  readonly isLocal?: boolean | undefined;
  readonly ownBatch?: OwnBatch | undefined;
  /** The sender's claim that it is a node, and has made the call's appends itself. See node-proofs.ts. */
  readonly ownAppendProof?: string | undefined;
  /** The request has `stale`: the method takes its replicas from this view, and asks no other node. */
  readonly staleView?: StaleView | undefined;
  /** A method that finds its topics itself must call this for each. It is undefined unless reads are audited. */
  readonly onRead?: OnRead | undefined;
  /**
   * The authenticated caller. Its permission for the method and the stream is checked already, except for the streams
   * in a session's messages.
   */
  readonly caller: Caller;
}

/** Messages of a server stream. */
export interface MessageSink<Message> {
  /** Resolves when the message left for the network, so that at most one is held; rejects when the caller is gone. */
  write(message: Message): Promise<void>;
}

/** An adapter's channel for encoded messages to the caller. */
export interface ResponseWriter {
  /** Calls `onSent` when the message has left the node; never, if the call ends before. */
  write(message: Buffer, onSent: () => void): void;
}

export type UnaryMethod<Request, Response> = (request: Request, context: CallContext) => Promise<Response>;
export type StreamMethod<Request, Message> = (
  request: Request,
  sink: MessageSink<Message>,
  context: CallContext,
) => Promise<void>;

/**
 * The types of the methods' implementations, derived from proto/.
 *
 * Methods that carry records take and return bytes: objects were measured to cost a quarter of the throughput.
 */
export type MethodInput<Name extends proto.MethodName> = Name extends proto.HotMethodName
  ? Buffer
  : proto.RequestOf<Name>;
/** A Buffer is a message that is encoded already. */
export type MethodOutput<Name extends proto.MethodName> = Name extends proto.HotMethodName
  ? Buffer
  : Init<proto.ResponseOf<Name>> | Buffer;

/** The services of proto/ that a `NodeService` in src/services implements. This layer implements the other four itself. */
export type NodeServiceName = Exclude<
  proto.ServiceName,
  'StreamService' | 'TopicService' | 'AgentService' | 'ClusterService'
>;

/** One function for each method of a service: `listErasures` implements `ListErasures`. */
export type ServiceMethods<Service extends NodeServiceName> = {
  readonly [Name in proto.MethodNameOf<Service> as Uncapitalize<Name>]: Name extends proto.UnaryMethodName
    ? UnaryMethod<MethodInput<Name>, MethodOutput<Name>>
    : StreamMethod<MethodInput<Name>, MethodOutput<Name>>;
};
