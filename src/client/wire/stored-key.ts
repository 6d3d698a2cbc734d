/** A record's key is an attribute; docs/formats/kafka-records.md has the rules. */

/** Returns the first valid key, as Kafka's Fetch does. */
export function storedKey(attributes: readonly { readonly key: string; readonly value: string }[]): Buffer | undefined {
  for (const { key, value } of attributes) {
    if (key === 'kafka.key') return Buffer.from(value);
    if (key === 'kafka.key.base64' && value.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(value))
      return Buffer.from(value, 'base64');
  }
  return undefined;
}

/** Records of released clients had no `key`, so programs may assign their own. A getter alone would make that throw. */
export function keepAssignedKey(record: object, value: unknown): void {
  Object.defineProperty(record, 'key', { value, writable: true, enumerable: true, configurable: true });
}
