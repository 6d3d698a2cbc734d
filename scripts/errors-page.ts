/** docs/reference/errors.md, from the registry of errors. */
import { GrpcStatus, errorRegistry } from '../src/lib/base/errors.js';

const introduction = `# Errors

<!-- Made by scripts/generate-docs.ts from src/lib/base/reasons; do not edit. -->

Every failed call has its reason as text in the trailer \`logboom-reason\`. It also carries a \`google.rpc.Status\` in the trailer \`grpc-status-details-bin\`, with

- a \`google.rpc.ErrorInfo\`. Its \`domain\` is \`logboom\`, its \`reason\` is one of those below, and its \`metadata\` has details,
  such as the limit that was exceeded or the next expected number;
- a \`google.rpc.RetryInfo\`, if and only if the request may be retried. Its \`retry_delay\`, if set, is how long to wait first.

A rejected append in an \`AppendSession\` has the same information in its \`AppendError\`. Reasons are never renamed and never
change their meaning. The column "retry" says whether the same request can succeed if it is sent again. A call that fails
before it reaches the server, or that gRPC itself ends at its deadline, has only the gRPC status.
`;

/** \`resourceExhausted\` to \`RESOURCE_EXHAUSTED\`, the name in the specification of gRPC. */
function statusName(status: GrpcStatus): string {
  const name = Object.entries(GrpcStatus).find(([, value]) => value === status)?.[0] ?? 'UNKNOWN';
  return name.replaceAll(/([A-Z])/g, '_$1').toUpperCase();
}

/** The whole page, ending with a line feed. */
export function errorsPage(): string {
  const rows = Object.entries(errorRegistry).map(
    ([reason, { status, retryable, explanation }]) =>
      `| \`${reason}\` | ${statusName(status)} (${status}) | ${retryable ? 'yes' : 'no'} | ${explanation} |`,
  );
  return [introduction, '| reason | gRPC status | retry | meaning |', '| --- | --- | --- | --- |', ...rows, ''].join(
    '\n',
  );
}
