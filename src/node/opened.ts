/** Returns a component that exists only once the node has started, and throws before that. */
export function opened<Part>(part: Part | undefined): Part {
  if (part === undefined) throw new Error('the node has not started');
  return part;
}
