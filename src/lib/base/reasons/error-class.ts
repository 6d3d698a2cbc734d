/** gRPC status codes that errors map to (numbers of the gRPC specification). */
export const GrpcStatus = {
  cancelled: 1,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  alreadyExists: 6,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  aborted: 10,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
} as const;
export type GrpcStatus = (typeof GrpcStatus)[keyof typeof GrpcStatus];

export interface ErrorClass {
  readonly status: GrpcStatus;
  /** Whether the very same request can succeed when it is simply sent again, after the retry hint where one is given. */
  readonly retryable: boolean;
  readonly explanation: string;
}
