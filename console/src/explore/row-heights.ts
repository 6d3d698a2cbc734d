/** The height of a row of one line, as in explore.css. */
export const rowPixels = 24;

/** Where the rows of a list are. A row counts as one line until it has been rendered and measured. */
export class RowHeights {
  /** The pixels beyond one line, by `index - added`. */
  readonly #extras = new Map<number, number>();
  /** How many rows the live tail has put on top. */
  added = 0;

  /** Answers by how much the row has grown. */
  set(index: number, pixels: number): number {
    const [id, extra] = [index - this.added, pixels - rowPixels];
    const before = this.#extras.get(id) ?? 0;
    if (extra === 0) this.#extras.delete(id);
    else this.#extras.set(id, extra);
    return extra - before;
  }

  /** Forgets the rows from this one on. */
  cutAt(index: number): void {
    for (const id of this.#extras.keys()) if (id + this.added >= index) this.#extras.delete(id);
  }

  topOf(index: number): number {
    let top = index * rowPixels;
    this.#extras.forEach((extra, id) => (top += id + this.added < index ? extra : 0));
    return top;
  }

  indexAt(pixels: number): number {
    let [low, high] = [0, Math.floor(pixels / rowPixels)];
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if (this.topOf(middle) <= pixels) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}
