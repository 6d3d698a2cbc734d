/**
 * A file name is any bytes, and Node.js replaces those that are not UTF-8, after which the name leads nowhere. In such a name each
 * byte above 127 becomes a private-use character instead, from U+EF80 on, which survives JSON and MessagePack.
 */
import { isUtf8 } from 'node:buffer';

const escapeBase = 0xef00;
const escapes = /[\uef80-\uefff]/g;
const escapedName = /^[^\u0080-\uef7f\uf000-\uffff]*$/;

const hasEscapes = (text: string): boolean => text.search(escapes) >= 0;
const byteOf = (escape: string): number => escape.charCodeAt(0) - escapeBase;

/**
 * Decodes a name or path.
 * @param latin1 its bytes, read as Latin-1, which is cheaper than a buffer
 */
export function decodePath(latin1: string): string {
  if (!/[\x80-\xff]/.test(latin1)) return latin1;
  const bytes = Buffer.from(latin1, 'latin1');
  const text = bytes.toString();
  if (isUtf8(bytes) && !hasEscapes(text)) return text;
  const names = latin1.split('/');
  if (names.length > 1) return names.map(decodePath).join('/');
  return String.fromCharCode(...Array.from(bytes, (byte) => (byte < 0x80 ? byte : escapeBase + byte)));
}

/** Converts a path to the form that `node:fs` accepts. */
export function encodePath(path: string): string | Buffer {
  if (!hasEscapes(path)) return path;
  // Latin-1 keeps the low byte of each character.
  return Buffer.concat(
    path.split(/(?=\/)/).map((name) => Buffer.from(name, escapedName.test(name) ? 'latin1' : 'utf8')),
  );
}

/** Formats a path for display, such as `caf\xE9.log`. */
export function printablePath(path: string): string {
  return path.replace(escapes, (escape) => `\\x${byteOf(escape).toString(16).toUpperCase()}`);
}
