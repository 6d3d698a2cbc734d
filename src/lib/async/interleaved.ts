/**
 * Yields the items of the sources as they come, from `width` sources at a time. A source is asked for its next item only
 * when its last one was consumed.
 */
export async function* interleaved<Item>(
  sources: readonly AsyncGenerator<Item, void, void>[],
  width: number,
): AsyncGenerator<Item, void, void> {
  type Source = (typeof sources)[number];
  const settled: { readonly source: Source; readonly result: Promise<IteratorResult<Item, void>> }[] = [];
  let wake = (): void => {};
  const ask = (source: Source | undefined): void => {
    if (source === undefined) return;
    const result = source.next();
    const onSettled = (): void => {
      settled.push({ source, result });
      wake();
    };
    result.then(onSettled, onSettled);
  };
  try {
    for (const source of sources.slice(0, width)) ask(source);
    for (let ended = 0; ended < sources.length;) {
      if (settled.length === 0) await new Promise<void>((resolve) => (wake = resolve));
      const { source, result } = settled.shift() as (typeof settled)[number];
      const next = await result;
      if (next.done !== true) yield next.value;
      ask(next.done === true ? sources[width + ended++] : source);
    }
  } finally {
    for (const source of sources) source.return().catch(() => {});
  }
}
