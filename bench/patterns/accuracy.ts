/** The share of lines whose group has exactly the members of their true group. */
export function groupingAccuracy(labels: readonly unknown[], found: readonly unknown[]): number {
  const sizes = new Map<unknown, number>();
  const groups = new Map<unknown, unknown[]>();
  labels.forEach((label, line) => {
    sizes.set(label, (sizes.get(label) ?? 0) + 1);
    const members = groups.get(found[line]) ?? [];
    members.push(label);
    groups.set(found[line], members);
  });
  const right = [...groups.values()].filter(
    (members) => members.length === sizes.get(members[0]) && members.every((label) => label === members[0]),
  );
  return right.reduce((sum, { length }) => sum + length, 0) / labels.length;
}
