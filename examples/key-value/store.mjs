// A replicated key-value store. Any number of processes may open it, and every operation is linearizable.

/** Opens the store in `stream` with a LogboomClient. `options` are further options of `client.replicatedState`. */
export async function openStore(client, stream, options = {}) {
  await client.streams.create(stream, { ifNotExists: true, retentionAgeMs: 0, retentionBytes: 0 });
  const state = await client.replicatedState(stream, {
    name: 'v1',
    initial: () => new Map(),
    apply(map, record) {
      const { key, value } = JSON.parse(record.text);
      if (value === undefined) map.delete(key);
      else map.set(key, value);
      return map;
    },
    serialize: (map) => JSON.stringify([...map]),
    deserialize: (bytes) => new Map(JSON.parse(bytes.toString())),
    trim: true,
    ...options,
  });
  const change = (key, value) => [JSON.stringify({ key, value })];

  return {
    async get(key) {
      return (await state.read()).get(key);
    },
    async set(key, value) {
      await state.update(() => change(key, value));
    },
    /** Returns whether the key had a value. */
    delete(key) {
      return state.update((map) => (map.has(key) ? change(key, undefined) : []));
    },
    /** Sets the key only if it has the expected value, or none for `undefined`. Returns whether it did. */
    compareAndSet(key, expected, value) {
      return state.update((map) => (map.get(key) === expected ? change(key, value) : []));
    },
  };
}
