import type { JSX } from 'preact';
import { formatAgo, formatTime } from '../lib/format.js';
import { setStale, staleness, type Staleness } from '../lib/stale.js';
import { useStore } from '../lib/store.js';
import { Button } from '../ui/controls.js';
import { Notice } from '../ui/states.js';

export function StaleBanner(): JSX.Element {
  const known = useStore(staleness);
  return (
    <div class="stale-banner">
      <Notice tone="warn">
        <div class="row wrap">
          <span class="grow">
            <strong>Stale data from this node’s replicas.</strong> {known && textOf(known)}
          </span>
          <Button small onClick={() => setStale(false)}>
            Back to current data
          </Button>
        </div>
      </Notice>
    </div>
  );
}

function textOf({ completeAtMs, missingPartitions }: Staleness): string {
  const age = Number.isFinite(completeAtMs)
    ? `Records stored after ${formatTime(completeAtMs)} (${formatAgo(completeAtMs)}) may be missing.`
    : 'Their age is unknown.';
  if (missingPartitions.length === 0) return age;
  return `${age} Partitions that this node lacks: ${missingPartitions.join(', ')}.`;
}
