/** OTLP's responses, in protobuf and in JSON. */
import { GrpcStatus, type LogboomError } from '../../../lib/base/errors.js';
import { isTransient } from '../../ingest/errors.js';
import type { IngestResult } from '../../ingest/sink.js';
import { field, message } from '../../../lib/proto/schema.js';

/** The value of the `protocol` label in metrics. */
export const protocol = 'otlp';

const partialSuccess = message({ rejectedLogRecords: field.int64(1), errorMessage: field.string(2) });
const exportResponse = message({ partialSuccess: field.message(1, partialSuccess) });

/** A partial success that rejects nothing is OTLP's way to warn a sender. */
function messageOf({ problems, marked, marks }: IngestResult): string {
  const messages = problems.map((problem) => problem.message);
  if (marked > 0) messages.push(`stored with parse_error: ${marked}`, ...marks.map((mark) => mark.message));
  return messages.join('; ');
}

export function protobufResponse(result: IngestResult): Buffer {
  if (result.rejected + result.marked === 0) return exportResponse.encode({});
  return exportResponse.encode({
    partialSuccess: { rejectedLogRecords: result.rejected, errorMessage: messageOf(result) },
  });
}

export function jsonResponse(result: IngestResult): object {
  if (result.rejected + result.marked === 0) return {};
  return { partialSuccess: { rejectedLogRecords: String(result.rejected), errorMessage: messageOf(result) } };
}

/** Exporters retry UNAVAILABLE. None retries INTERNAL, and only some retry RESOURCE_EXHAUSTED. */
export function statusCodeOf(error: LogboomError): GrpcStatus {
  return isTransient(error) ? GrpcStatus.unavailable : error.status;
}
