/** Makes the calls of `token`, `role` and `user`, and prints their results. */
import type { Access, AccessChange } from '../../client/index.js';
import { makeContext, toJsonLine, withClient, type CommonOptions } from '../common/context.js';
import { formatTable, formatTime } from '../common/format.js';
import type { CommandIo } from '../common/io.js';

/** A new token is alone on standard output, so that it can be sent to a file. */
export async function change(
  io: CommandIo,
  options: CommonOptions,
  done: string,
  call: (access: Access) => Promise<AccessChange & { readonly token?: string }>,
): Promise<void> {
  const context = makeContext(io, options.output);
  const result = await withClient(options, ({ access }) => call(access));
  if (context.format === 'json') return context.output.write(toJsonLine(result));
  const { token, unconfirmedNodes: ids, untilUnixMs } = result;
  if (token !== undefined) context.note(done);
  await context.output.write(`${token ?? done}\n`);
  if (ids.length === 0) return;
  const effect =
    token === undefined
      ? `may honour the previous rights until ${formatTime(untilUnixMs)}`
      : 'will accept the token once back in the cluster';
  context.note(`${ids.length === 1 ? 'node' : 'nodes'} ${ids.join(', ')} did not confirm, and ${effect}`);
}

export async function list<Item>(
  io: CommandIo,
  options: CommonOptions,
  call: (access: Access) => Promise<readonly Item[]>,
  table: { readonly none: string; readonly head: readonly string[]; readonly rowOf: (item: Item) => string[] },
): Promise<void> {
  const context = makeContext(io, options.output);
  const items = await withClient(options, ({ access }) => call(access));
  if (items.length === 0) context.note(table.none);
  else if (context.format === 'json') await context.output.write(items.map(toJsonLine).join(''));
  else await context.output.write(formatTable(table.head, items.map(table.rowOf), context.columns));
}
