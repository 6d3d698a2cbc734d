/** The searches made in this browser. They may hold secrets, so they are kept only as long as the token is. */
import { areaOfSession, historyKey } from '../../lib/session.js';
import { store, stored } from '../../lib/storage.js';

const entriesMax = 50;
const lengthMax = 10_000;

/** The newest comes first. */
export const pastSearches = (): string[] => new URLSearchParams(stored(areaOfSession(), historyKey)).getAll('q');

export function remember(text: string): void {
  if (text === '' || text.length > lengthMax) return;
  const texts = [...new Set([text, ...pastSearches()])].slice(0, entriesMax);
  store(areaOfSession(), historyKey, new URLSearchParams(texts.map((each) => ['q', each])).toString());
}

export const clearHistory = (): void => store(areaOfSession(), historyKey, undefined);
