import type { Staleness } from '../../../../lib/proto/generated/logboom/v1/streams.js';
import type { Exchange } from './exchange.js';
import { withProtoNames } from './proto-names.js';

export interface MaybeStale {
  readonly staleness?: Staleness | undefined;
}

/** Every stale response has this header, because plain lines and CSV have no place for a field. */
export function setStalenessHeader({ response }: Exchange, { staleness }: MaybeStale): void {
  if (staleness === undefined || response.headersSent) return;
  response.setHeader('x-logboom-staleness', JSON.stringify(withProtoNames(staleness)));
}
