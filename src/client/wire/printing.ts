/** What records and hits have in common when they are printed or serialized. */
import { isUtf8 } from 'node:buffer';

/** Bytes that are not UTF-8 come as `base64`, because text would lose them. */
export type PrintedValue = { readonly text: string } | { readonly base64: string };

export function printedValue(value: Buffer): PrintedValue {
  return isUtf8(value) ? { text: value.toString('utf8') } : { base64: value.toString('base64') };
}
