/**
 * Gathers a segment's words, and the blocks that have each. Ids, base64 and random names would make the list as large
 * as the text, so it is bounded. The words that a block does not list go to its filter of letters.
 */
import { Ascii, Bytes, loadFirst, newResult } from '../base/bytes';
import { Dictionary } from '../base/dictionary';
import * as host from '../base/host';
import { create, Lifetime, unset } from '../base/memory';
import { addLetters, alphabetOf, beginLetters, beyondAscii, clearLetters, hexAlphabet } from './letters';

/** A look-up reads the whole list, so this bounds its time. */
const listBytesMax = 1 << 17;
/** A block may fill one in this many of the bytes that are left, so that later blocks find some too. */
const blockShare = 4;

/** A range of blocks that have a word. The ranges of a word form a ring, and its note has the offset of the last. */
@unmanaged
class BlockRange {
  from: i32;
  to: i32;
  next: i32;
}

let listed = unset<Dictionary>();
let ranges = unset<Bytes>();
let block = 0;
let unlistedAlphabet = 0;

/** The distinct words of one kind in the current block, which lists them only while they have at most `bytesMax`. */
@unmanaged
class BlockWords {
  words: Dictionary;
  private bytesMax: i32;

  static create(bytesMax: i32): BlockWords {
    const kind = create<BlockWords>(Lifetime.Segment);
    kind.words = Dictionary.create(Lifetime.Segment);
    kind.bytesMax = bytesMax;
    return kind;
  }

  add(start: i32, end: i32, alphabet: i32): void {
    if (this.isFlooded) return leaveOut(start, end, alphabet);
    this.words.add(start, end);
    if (this.isFlooded) for (let word = 0; word < this.words.size; word++) this.leaveOutEntry(word);
  }

  /** Lists the words that the list has already, and the others if they all fit. Returns the bytes that were added. */
  list(room: i32): i32 {
    if (this.isFlooded) return 0;
    const words = this.words;
    let freshBytes = 0;
    for (let word = 0; word < words.size; word++) {
      const known = listed.find(words.start(word), words.end(word));
      words.entry(word).note = known;
      if (known >= 0) noteBlock(known);
      else freshBytes += words.entry(word).length;
    }
    for (let word = 0; word < words.size; word++) {
      if (words.entry(word).note >= 0) continue;
      if (freshBytes > room) this.leaveOutEntry(word);
      else addRange(listed.add(words.start(word), words.end(word)), ranges.length);
    }
    return freshBytes > room ? 0 : freshBytes;
  }

  private get isFlooded(): boolean {
    return this.words.content.length > this.bytesMax;
  }

  private leaveOutEntry(word: i32): void {
    const start = this.words.start(word);
    const end = this.words.end(word);
    leaveOut(start, end, alphabetOf(start, end));
  }
}

let hexWords = unset<BlockWords>();
/** These words switch between letters and digits three times or more. */
let mixedWords = unset<BlockWords>();
let plainWords = unset<BlockWords>();

export function beginWordList(): void {
  beginLetters();
  listed = Dictionary.create(Lifetime.Segment);
  ranges = Bytes.create();
  hexWords = BlockWords.create(512);
  mixedWords = BlockWords.create(2048);
  plainWords = BlockWords.create(listBytesMax);
  block = 0;
}

export function clearBlockWords(): void {
  hexWords.words.clear();
  mixedWords.words.clear();
  plainWords.words.clear();
  unlistedAlphabet = 0;
  clearLetters();
}

/** Takes a word whose ASCII is folded, and may change its bytes. */
export function addWord(start: i32, end: i32): void {
  let alphabet = alphabetOf(start, end);
  const switches = countSwitches(start, end);
  const kind = switches > 0 && (alphabet & ~hexAlphabet) === 0 ? hexWords : switches >= 3 ? mixedWords : plainWords;
  if ((alphabet & beyondAscii) !== 0) {
    end = host.foldBeyondAscii(start, end);
    alphabet = alphabetOf(start, end);
  }
  kind.add(start, end, alphabet);
}

/** Counts the neighbours in ASCII of which only one is a letter. In words, only letters have the bit 0x40. */
function countSwitches(at: i32, end: i32): i32 {
  let switches = 0;
  for (; at + 1 < end; at += 8) {
    const pairs = min(8, end - at - 1);
    const left = loadFirst(at, pairs);
    const right = loadFirst(at + 1, pairs);
    switches += i32(popcnt((left ^ right) & ~((left | right) >> 1) & 0x4040404040404040));
  }
  return switches;
}

/** Returns the alphabet of the block's unlisted words, whose grams are then the `letterKeys`. */
export function listBlockWords(): i32 {
  let room = (listBytesMax - listed.content.length) / blockShare;
  room -= plainWords.list(room);
  room -= mixedWords.list(room);
  hexWords.list(room);
  block++;
  return unlistedAlphabet;
}

/** The grams of all listed words are then the `letterKeys`. */
export function writeWords(): Bytes {
  const out = newResult();
  clearLetters();
  out.number(Ascii.LineFeed);
  for (let word = 0; word < listed.size; word++) {
    out.raw(listed.start(word), listed.end(word));
    out.number(Ascii.LineFeed);
    addLetters(listed.start(word), listed.end(word));
  }
  return out;
}

export function writeWordBlocks(): Bytes {
  const out = newResult();
  const own = Bytes.create();
  for (let word = 0; word < listed.size; word++) {
    const last = rangeAt(listed.entry(word).note);
    own.clear();
    for (let range = rangeAt(last.next), before = 0; before < last.to; range = rangeAt(range.next)) {
      own.number(range.from - before);
      own.number(range.to - range.from);
      before = range.to;
    }
    out.sized(own.start, own.end);
  }
  return out;
}

function rangeAt(offset: i32): BlockRange {
  return changetype<BlockRange>(ranges.start + offset);
}

function noteBlock(word: i32): void {
  const last = rangeAt(listed.entry(word).note);
  if (last.to >= block) last.to = block + 1;
  else {
    const first = last.next;
    last.next = ranges.length;
    addRange(word, first);
  }
}

function addRange(word: i32, first: i32): void {
  listed.entry(word).note = ranges.length;
  const range = changetype<BlockRange>(ranges.extend(i32(offsetof<BlockRange>())));
  range.from = block;
  range.to = block + 1;
  range.next = first;
}

function leaveOut(start: i32, end: i32, alphabet: i32): void {
  unlistedAlphabet |= alphabet;
  addLetters(start, end);
}
