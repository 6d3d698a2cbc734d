/** The functions of templates that read the record. */
import { assert } from '../../../../lib/base/assert.js';
import type { View } from '../stage.js';
import type { Context, Functions } from './function.js';
import { fixed } from './function.js';
import { Time } from './values.js';

export const recordFunctions: Functions = {
  __line__: fixed([], (context) => {
    const { bytes, start, end } = requireView(context).line();
    return bytes.toString('utf8', start, end);
  }),
  __timestamp__: fixed([], (context) => new Time(requireView(context).record().timeNanos())),
};

export function requireView({ view }: Context): View {
  assert(view !== undefined, () => 'only the templates of a query read a record');
  return view;
}
