/** What a command that talks to a cluster does, and how that is attached to its definition. */
import type { Command } from 'commander';
import type { LogboomClient } from '../../client/index.js';
import {
  givenDeadline,
  makeContext,
  withClient,
  withCommonOptions,
  type CommandContext,
  type CommonOptions,
} from './context.js';
import type { CommandIo } from './io.js';

/** `args` has the given arguments, parsed, in one list. `givenDeadlineMs` is from {@link givenDeadline}. */
export type Action<Options = object, Args = readonly string[]> = (
  client: LogboomClient,
  context: CommandContext,
  args: Args,
  options: Options & CommonOptions & { readonly givenDeadlineMs: number | undefined },
) => Promise<void>;

/** `withClient`, or a wrapper of it that explains some failures. */
type Connect = (options: CommonOptions, run: (client: LogboomClient) => Promise<void>) => Promise<void>;

/** Completes a command with the common options, the text that ends its help, and its action. */
export function withAction<Options, Args>(
  command: Command,
  io: CommandIo,
  help: string,
  action: Action<Options, Args>,
  connect: Connect = withClient,
): Command {
  return withCommonOptions(command, io)
    .addHelpText('after', help)
    .action(() => {
      const options = { ...command.opts<Options & CommonOptions>(), givenDeadlineMs: givenDeadline(command) };
      const args = command.processedArgs.flat().filter((argument) => argument !== undefined) as Args;
      return connect(options, (client) => action(client, makeContext(io, options.output), args, options));
    });
}

/** Returns a {@link withAction} for the actions of a module, which is loaded only when one of them runs. */
export function lazyActions<Name extends string>(io: CommandIo, load: () => Promise<Record<Name, Action>>) {
  return (command: Command, name: Name, help: string): Command =>
    withAction(command, io, help, async (...given: Parameters<Action>) => (await load())[name](...given));
}
