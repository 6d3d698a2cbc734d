import type { JSX } from 'preact';
import { counted, formatDuration } from '../lib/format.js';
import { Badge } from '../ui/layout.js';

/** The API leaves both out when a shard did not answer. */
export interface Lagging {
  readonly lag_records?: number;
  readonly lag_ms?: number;
}

export function Lag({ of: { lag_records: records, lag_ms: ms = 0 } }: { readonly of: Lagging }): JSX.Element {
  if (records === undefined) return <Badge tone="warn">unknown</Badge>;
  if (records === 0) return <Badge tone="good">caught up</Badge>;
  return (
    <>
      {counted(records, 'record')}
      <small>{formatDuration(ms)} behind</small>
    </>
  );
}
