/**
 * Gathers a segment's words, and the blocks that have each. Ids, base64 and random names would make the list as large
 * as the text, so it is bounded. The words that a block does not list go to its filter of letters.
 */
import { buildFilter, noFilter, sizings, type BloomFilter } from '../../filter/bloom.js';
import { WordSplitter } from '../../filter/word-splitter.js';
import { alphabetOf, alphabetOfByte, alphabets, foldBeyondAscii, LetterGrams, wordBorder } from '../../filter/words.js';
import { Dictionary } from '../dictionary.js';
import { sketchBytesMax, type WordListParts } from '../directory.js';
import type { SegmentFileWriter } from './file-writer.js';
import { PartWriter } from '../part.js';

/** A look-up reads the whole list, so this bounds its time. */
const listBytesMax = 2 ** 17;
/** A block may fill this share of the room that is left, so that later blocks find some too. */
const blockShare = 1 / 4;
/**
 * A block lists the words of a kind only while they have no more bytes than this. The kinds are hexadecimal numbers,
 * other words that switch between letters and digits three times or more, and the rest.
 */
const kindBytesMax = [512, 2048, listBytesMax];
const [hexKind, mixedKind, plainKind] = [0, 1, 2];
const hexAlphabet = alphabetOf(Buffer.from('0abcdefx'));

const letters = new LetterGrams();

interface UnlistedWords {
  readonly alphabet: number;
  readonly filter: BloomFilter;
}

export class WordListWriter {
  readonly #words = new Dictionary();
  /** Each word has a list of the block ranges in which it occurs, as pairs of a first block and an end. */
  readonly #ranges: number[][] = [];
  #block = 0;
  /** The distinct words of the current block by kind, or undefined for a kind with too many. */
  #ofBlock: (Dictionary | undefined)[] = [];
  #unlistedAlphabet = 0;

  /** The splitter must be flushed before `endBlock`. A thread writes one block at a time. */
  beginBlock(text: Uint8Array): WordSplitter {
    this.#ofBlock = kindBytesMax.map(() => new Dictionary());
    this.#unlistedAlphabet = 0;
    letters.clear();
    return new WordSplitter(text, this.#addWord);
  }

  /** @param storedBytes the size of the block in the file */
  endBlock(storedBytes: number): UnlistedWords {
    let room = blockShare * (listBytesMax - this.#words.content.length);
    for (const words of this.#ofBlock.toReversed()) if (words !== undefined) room -= this.#list(words, room);
    this.#block += 1;
    const alphabet = this.#unlistedAlphabet;
    return { alphabet, filter: alphabet === 0 ? noFilter : buildFilter(letters.grams, storedBytes, sizings.letters) };
  }

  finish(file: SegmentFileWriter): WordListParts {
    const words = this.#words;
    const { bytes } = words.content;
    letters.clear();
    const text = file.store((out) => {
      out.number(wordBorder);
      for (let word = 0; word < words.size; word += 1) {
        out.raw(bytes, words.start(word), words.end(word));
        out.number(wordBorder);
        letters.addWord(bytes, words.start(word), words.end(word));
      }
    });
    const own = new PartWriter(256);
    const blocks = file.store((out) => {
      for (const borders of this.#ranges) {
        own.reset(0);
        borders.forEach((border, at) => own.number(at === 0 ? border : border - (borders[at - 1] as number)));
        out.sized(own.bytes, 0, own.length);
      }
    });
    return { text, blocks, sketch: buildFilter(letters.grams, sketchBytesMax(this.#block), sketchSizing) };
  }

  readonly #addWord = (bytes: Buffer, start: number): void => {
    let [end, alphabet, switches] = [start, 0, 0];
    for (let byte = bytes[end] as number, before = byte; byte !== 0; before = byte, byte = bytes[++end] as number) {
      alphabet |= alphabetOfByte[byte] as number;
      // Among the ASCII of words, only letters have this bit.
      switches += ((byte ^ before) & ~((byte | before) >> 1) & 0x40) >> 6;
    }
    const isHex = switches > 0 && (alphabet & ~hexAlphabet) === 0;
    const kind = isHex ? hexKind : switches >= 3 ? mixedKind : plainKind;
    if ((alphabet & alphabets.beyondAscii) !== 0) {
      end = foldBeyondAscii(bytes, start, end);
      alphabet = alphabetOf(bytes, start, end);
    }
    const words = this.#ofBlock[kind];
    if (words === undefined) return this.#leaveOut(bytes, start, end, alphabet);
    words.add(bytes, start, end);
    if (words.content.length <= (kindBytesMax[kind] as number)) return;
    this.#ofBlock[kind] = undefined;
    for (let word = 0; word < words.size; word += 1) this.#leaveOutEntry(words, word);
  };

  /** Lists the words that the list has already, and the others if they all fit. Returns the bytes that were added. */
  #list(words: Dictionary, room: number): number {
    const { bytes } = words.content;
    const fresh: number[] = [];
    let freshBytes = 0;
    for (let word = 0; word < words.size; word += 1) {
      const known = this.#words.find(bytes, words.start(word), words.end(word));
      if (known >= 0) this.#noteBlock(this.#ranges[known] as number[]);
      else {
        fresh.push(word);
        freshBytes += words.end(word) - words.start(word);
      }
    }
    for (const word of fresh) {
      if (freshBytes > room) this.#leaveOutEntry(words, word);
      else this.#ranges[this.#words.add(bytes, words.start(word), words.end(word))] = [this.#block, this.#block + 1];
    }
    return freshBytes > room ? 0 : freshBytes;
  }

  #noteBlock(borders: number[]): void {
    const block = this.#block;
    if ((borders[borders.length - 1] as number) >= block) borders[borders.length - 1] = block + 1;
    else borders.push(block, block + 1);
  }

  #leaveOutEntry(words: Dictionary, word: number): void {
    const { bytes } = words.content;
    const [start, end] = [words.start(word), words.end(word)];
    this.#leaveOut(bytes, start, end, alphabetOf(bytes, start, end));
  }

  #leaveOut(bytes: Uint8Array, start: number, end: number, alphabet: number): void {
    this.#unlistedAlphabet |= alphabet;
    letters.addWord(bytes, start, end);
  }
}

const sketchSizing = {
  stripes: 1,
  share: { usual: 1, most: 1 },
  bitsPerKey: { least: 0.5, enough: 4, most: 4 },
  stripeBytesMin: 4,
};
