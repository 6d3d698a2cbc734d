/** `ip("10.0.0.0/8")`: finds the addresses of a network or a range in a text. */
import { isIPv4, isIPv6 } from 'node:net';
import { invalidQuery } from '../common/errors.js';
import { quotedExcerpt } from '../logql/tokens.js';
import { literalOf, type LineBytes } from './needle.js';
import type { LineMatcher, StagePosition } from './stage.js';

interface Address {
  readonly bits: 32 | 128;
  readonly value: bigint;
}

/** Both ends are included. */
interface AddressRange {
  readonly bits: Address['bits'];
  readonly first: bigint;
  readonly last: bigint;
}

const dot = 0x2e;
const colon = 0x3a;
const ipv6LengthMax = 45;
/** An address without `::` has this many colons if it ends in one of IPv4, and otherwise more. */
const ipv6ColonsMin = 6;

const isDigit = (byte: number): boolean => byte >= 0x30 && byte <= 0x39;
const isLetter = (byte: number, last = 0x7a): boolean => (byte | 0x20) >= 0x61 && (byte | 0x20) <= last;
const isOfIpv4 = (byte: number): boolean => isDigit(byte) || byte === dot;
const isOfIpv6 = (byte: number): boolean => isOfIpv4(byte) || byte === colon || isLetter(byte, 0x66);

/** @param pattern an address, a network such as `10.0.0.0/8`, or a range such as `10.0.0.5-10.0.0.9` */
export function compileIp(pattern: string, { text, position }: StagePosition): LineMatcher {
  const range = rangeOf(pattern);
  if (range === undefined) {
    const forms = 'an address, a network such as 10.0.0.0/8, or a rising range such as 10.0.0.5-10.0.0.9';
    throw invalidQuery(text, position, `ip() cannot read ${quotedExcerpt(pattern)}. Write ${forms}.`);
  }
  if (range.bits === 128) return { testLine: (line) => hasIpv6(line, range), required: [], matchesEverything: false };
  const first = Number(range.first);
  const last = Number(range.last);
  const prefix = sharedPrefix(first, last);
  return {
    testLine: (line) => hasIpv4(line, first, last),
    required: prefix === '' ? [] : [[literalOf(prefix)]],
    matchesEverything: false,
  };
}

/** Returns whether the text is a network or a range, and not a single address. */
export const isAddressRange = (text: string): boolean => /[/-]/.test(text) && rangeOf(text) !== undefined;

function rangeOf(pattern: string): AddressRange | undefined {
  const [, from = '', length, to] = /^([^/-]*)(?:\/(\d{1,3})|-(.*))?$/.exec(pattern) ?? [];
  const first = addressOf(from.trim());
  const last = addressOf((to ?? from).trim());
  if (first === undefined || first.bits !== last?.bits || first.value > last.value) return undefined;
  const { bits } = first;
  if (length === undefined) return { bits, first: first.value, last: last.value };
  if (Number(length) > bits) return undefined;
  const hosts = (1n << BigInt(bits - Number(length))) - 1n;
  return { bits, first: first.value & ~hosts, last: first.value | hosts };
}

function addressOf(text: string): Address | undefined {
  if (isIPv4(text)) return { bits: 32, value: BigInt(ipv4At(Buffer.from(text), 0, text.length)) };
  if (text.includes('%') || !isIPv6(text)) return undefined;
  const digitsOf = (group: string): string =>
    group.includes('.')
      ? ipv4At(Buffer.from(group), 0, group.length).toString(16).padStart(8, '0')
      : group.padStart(4, '0');
  const [head = '', tail = ''] = text
    .split('::')
    .map((half) => (half === '' ? '' : half.split(':').map(digitsOf).join('')));
  return { bits: 128, value: BigInt(`0x${head}${tail.padStart(32 - head.length, '0')}`) };
}

/** Parses a range that holds only digits and dots. Returns -1 if it is not an address. */
function ipv4At(bytes: Buffer, start: number, end: number): number {
  let value = 0;
  let at = start;
  for (let octets = 0; octets < 4; octets += 1, at += 1) {
    const from = at;
    let octet = 0;
    for (; at < end && bytes[at] !== dot; at += 1) octet = octet * 10 + (bytes[at] as number) - 0x30;
    if (at === from || octet > 255 || (at - from > 1 && bytes[from] === 0x30)) return -1;
    value = value * 256 + octet;
  }
  return at > end ? value : -1;
}

/** Returns the text with which every address of the range begins. */
function sharedPrefix(first: number, last: number): string {
  const shared = [24, 16, 8, 0].filter((shift) => first >>> shift === last >>> shift);
  return shared.map((shift) => `${(first >>> shift) & 255}${shift === 0 ? '' : '.'}`).join('');
}

function hasIpv4({ bytes, start, end }: LineBytes, first: number, last: number): boolean {
  for (let at = start; at < end; at += 1) {
    if (!isDigit(bytes[at] as number)) continue;
    const from = at;
    while (at < end && isOfIpv4(bytes[at] as number)) at += 1;
    let to = at;
    while (bytes[to - 1] === dot) to -= 1;
    const value = ipv4At(bytes, from, to);
    if (value >= first && value <= last) return true;
  }
  return false;
}

function hasIpv6({ bytes, start, end }: LineBytes, { first, last }: AddressRange): boolean {
  for (let at = start; at < end; at += 1) {
    let from = at;
    let colons = 0;
    let hasGap = false;
    for (; at < end && isOfIpv6(bytes[at] as number); at += 1) {
      if (bytes[at] !== colon) continue;
      colons += 1;
      hasGap ||= at > from && bytes[at - 1] === colon;
    }
    // Nearly every line has a time of day, which must not be parsed.
    if (!hasGap && colons < ipv6ColonsMin) continue;
    // In `source:fd00::1` the letters before the first colon end a word.
    if (from > start && isLetter(bytes[from - 1] as number)) from = bytes.indexOf(colon, from) + 1;
    let to = at;
    while (bytes[to - 1] === dot) to -= 1;
    if (bytes[from] === colon && bytes[from + 1] !== colon) from += 1;
    if (bytes[to - 1] === colon && bytes[to - 2] !== colon) to -= 1;
    const address = to - from > ipv6LengthMax ? undefined : addressOf(bytes.toString('latin1', from, to));
    if (address?.bits === 128 && address.value >= first && address.value <= last) return true;
  }
  return false;
}
