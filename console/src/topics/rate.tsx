import type { JSX } from 'preact';
import { formatRate, type Rates, type Shard } from './topics.js';

const bars = 30;

/** The rate, and a bar for each of the last refreshes. */
export function Rate({ rates, shards }: { readonly rates: Rates; readonly shards: readonly Shard[] }): JSX.Element {
  const history = rates.history(shards);
  const most = Math.max(1, ...history);
  const path = history.map((rate, at) => `M${bars - history.length + at + 0.5} 1V${1 - rate / most}`).join('');
  return (
    <span class="rate">
      <svg class="wide-only" viewBox={`0 0 ${bars} 1`} preserveAspectRatio="none" aria-hidden="true">
        <path d={path} />
      </svg>
      <span>{formatRate(rates.of(shards))}</span>
    </span>
  );
}
