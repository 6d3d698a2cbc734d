/**
 * Subscribers to a partition's changes. A `topic` here is a number that the state machine chooses, such as a stream id,
 * and not a user's topic.
 */

export class Watchers {
  readonly #byTopic = new Map<number, Set<() => void>>();

  /** Calls back after every publish that names the topic. Returns a function that unsubscribes. */
  watch(topic: number, onChange: () => void): () => void {
    const watchers = this.#byTopic.get(topic) ?? new Set<() => void>();
    this.#byTopic.set(topic, watchers);
    // The wrapper is unique, so that the same callback can subscribe twice.
    const watcher = (): void => onChange();
    watchers.add(watcher);
    return () => {
      watchers.delete(watcher);
      if (watchers.size === 0 && this.#byTopic.get(topic) === watchers) this.#byTopic.delete(topic);
    };
  }

  changed(topics: Iterable<number>): void {
    for (const topic of topics) {
      // Iterate over a copy, so that a watcher which resubscribes in its callback is not notified of this change again.
      for (const watcher of [...(this.#byTopic.get(topic) ?? [])]) watcher();
    }
  }

  /** Notifies all watchers, so that they recheck the partition's state. */
  wakeAll(): void {
    this.changed([...this.#byTopic.keys()]);
  }
}
