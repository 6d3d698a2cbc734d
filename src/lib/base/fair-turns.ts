/**
 * Weighted fair queueing with equal weights: items leave in the order in which they would be finished if all of them
 * were served at once. So a small item passes large ones, and a large one is not put off for ever.
 */
export class FairTurns<Item> {
  /** The turns ascend by `finish`, in virtual time. */
  readonly #turns: { readonly item: Item; readonly finish: number }[] = [];
  /** The virtual time is the number of bytes that each item would have got so far. */
  #now = 0;

  get length(): number {
    return this.#turns.length;
  }

  get first(): Item | undefined {
    return this.#turns[0]?.item;
  }

  get items(): Item[] {
    return this.#turns.map(({ item }) => item);
  }

  /**
   * Returns the virtual time at which the item is finished.
   *
   * @param after that time of the previous item of the same sender, if this one has waited behind it
   */
  add(item: Item, bytes: number, after = this.#now): number {
    const finish = after + bytes;
    this.#turns.splice(this.#turns.findLastIndex((turn) => turn.finish <= finish) + 1, 0, { item, finish });
    return finish;
  }

  /** Call it before the served item is deleted. */
  served(bytes: number): void {
    this.#now += bytes / this.#turns.length;
  }

  delete(item: Item): void {
    const index = this.#turns.findIndex((turn) => turn.item === item);
    if (index >= 0) this.#turns.splice(index, 1);
  }
}
