/**
 * The attributes that hold the parts of a Kafka record for which our records have no field.
 * docs/formats/kafka-records.md has the rules.
 */

const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');

export const reserved = {
  key: latin1('kafka.key'),
  binaryKey: latin1('kafka.key.base64'),
  nullValue: latin1('kafka.value.null'),
  timestamp: latin1('kafka.timestamp'),
  // The header's name follows each of these prefixes.
  textHeader: latin1('kafka.header.text.'),
  binaryHeader: latin1('kafka.header.base64.'),
  nullHeader: latin1('kafka.header.null.'),
} as const;

/** The value of `nullValue` and `nullHeader`. It is not empty, because search treats an empty attribute as absent. */
export const trueText = latin1('true');

const common = latin1('kafka.');
const names = [reserved.key, reserved.binaryKey, reserved.nullValue, reserved.timestamp];
const prefixes = [reserved.textHeader, reserved.binaryHeader, reserved.nullHeader];

/**
 * Returns the member of `reserved` that the name in `bytes[start, end)` equals or begins with, or undefined for an
 * ordinary name.
 */
export function reservedOf(bytes: Buffer, start: number, end: number): Buffer | undefined {
  if (!startsWith(bytes, start, end, common)) return undefined;
  for (const name of names) if (isSame(bytes, start, end, name)) return name;
  for (const prefix of prefixes) if (startsWith(bytes, start, end, prefix)) return prefix;
  return undefined;
}

export function isSame(bytes: Buffer, start: number, end: number, other: Buffer): boolean {
  return end - start === other.length && startsWith(bytes, start, end, other);
}

function startsWith(bytes: Buffer, start: number, end: number, prefix: Buffer): boolean {
  if (end - start < prefix.length) return false;
  for (let index = 0; index < prefix.length; index += 1) if (bytes[start + index] !== prefix[index]) return false;
  return true;
}
