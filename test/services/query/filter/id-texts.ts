/** Random ids of the kinds that people look up, and texts that are made of them. */
import type { SeededRandom } from '../../../integration/support/random.js';

const drawn = (random: SeededRandom, alphabet: string, length: number): string =>
  Array.from({ length }, () => alphabet[random.below(alphabet.length)]).join('');

const digits = '0123456789';
const letters = 'abcdefghijklmnopqrstuvwxyz';
const alphabets: Readonly<Record<string, string>> = {
  '#': digits,
  '%': `${digits}abcdef`,
  '*': digits + letters + letters.toUpperCase(),
};

/** In a form, `#` stands for a decimal digit, `%` for a hexadecimal one, and `*` for one of base 62. */
export const idOf = (random: SeededRandom, form: string): string =>
  form.replaceAll(/[#%*]/g, (mark) => drawn(random, alphabets[mark]!, 1));

export const idForms = [
  ...['1#######', '######', 'u######', 'u####', 'E#####', 'ORA-#####', 'INC-####', 'SKU_##-###', 'c######@example.org'],
  ...['10.#.##.1##', '2001:db8::%%%%', '%%%%%%%', '%%%%%%%%%%%%', '%%%%%%%%-%%%%-4%%%-a%%%-%%%%%%%%%%%%', '**********'],
];

const otherForms = [
  '2027-01-0#T0#:1#:2#.###Z',
  '1#:2#:3#.######',
  '17#################',
  '#.####',
  'a word between',
  'é',
];
/** These have the bytes of each class that the rules know, and their neighbours in ASCII. */
const noises = ['0199.:', '0199af.:', '019aFgZ-_/', '00999aAfFgGzZ,-./:;@[^_`{\r\x0e\x10\x1a\x7f'];

export function textOfIds(random: SeededRandom, count: number): string {
  const piece = (): string =>
    random.below(3) === 0
      ? drawn(random, random.pick(noises), random.below(24))
      : idOf(random, random.pick(random.pick([idForms, otherForms])));
  return Array.from({ length: count }, () => piece() + random.pick(['', ' ', ' ', '=', '/', '.', '\\u0037'])).join('');
}
