/** How evenly replicas are spread over failure domains. */

export function zoneCounts(nodes: Iterable<{ readonly zone: string }>): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { zone } of nodes) counts.set(zone, (counts.get(zone) ?? 0) + 1);
  return counts;
}

/**
 * Returns the sum of the squared replica counts per zone: lower is more even. Moving a replica to another zone lowers
 * it exactly when the source zone has at least two more replicas than the target.
 */
export function zonePenalty(nodes: Iterable<{ readonly zone: string }>): number {
  let sum = 0;
  for (const count of zoneCounts(nodes).values()) sum += count * count;
  return sum;
}
