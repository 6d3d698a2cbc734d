/** Node fires a timer at once when its delay does not fit into 31 bits, which is after 24.8 days. */
export const timerMsMax = 2 ** 31 - 1;

/**
 * The longest timeout of a gRPC call; a longer one counts as none. A grpc-js server cuts timeouts to 32 bits, and
 * clients round them up to whole seconds or hours, so this stays well below {@link timerMsMax}.
 */
export const grpcTimeoutMsMax = 24 * 86_400_000;

/** The deadline to give to grpc-js. */
export const grpcDeadline = (deadlineUnixMs: number, nowUnixMs: number): number =>
  deadlineUnixMs - nowUnixMs > grpcTimeoutMsMax ? Infinity : deadlineUnixMs;
