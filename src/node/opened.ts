/** A part of a node that is there once the node has started. */
export function opened<Part>(part: Part | undefined): Part {
  if (part === undefined) throw new Error('the node has not started');
  return part;
}
