/** In a link, a bare name is a label. People write files by hand, so there it is also a field, as in the search box. */
import { levelField } from '../explore/hits.js';
import { filterText, type Filter } from '../explore/logql.js';

export const savedFilter = (filter: Filter): string => `${filter.isInLine ? '' : 'label.'}${filterText(filter)}`;

export function linkedFilter(saved: string): string {
  if (/^level!?=/.test(saved)) return saved.replace('level', levelField);
  if (saved.startsWith('label.')) return saved.slice('label.'.length);
  return /^(field\.|topic!?=)/.test(saved) ? saved : `field.${saved}`;
}
