import { ProtobufError, ProtobufReader } from '../../../lib/base/protobuf.js';

/**
 * Reads only the stream name, which is field 1 of every StreamService request that has one. Returns undefined for a
 * malformed request, which the method itself reports.
 */
export function streamNameOf(request: Uint8Array): string | undefined {
  try {
    let name = '';
    const reader = new ProtobufReader(request);
    while (reader.next()) {
      if (reader.field === 1) name = reader.string();
      else reader.skip();
    }
    return name;
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    return undefined;
  }
}
