/** Shell completion. The scripts ask the command itself at each Tab, so they hold no list that could become outdated. */
import { Argument, type Command, type Option } from 'commander';
import { makeContext, withClient, type CommonOptions } from '../common/context.js';
import type { CommandIo } from '../common/io.js';
import { NameArgument, NameOption, type NameKind } from '../common/name-arguments.js';
import { someExportNames, someGroupNames, someStreamNames, someTopicNames } from '../common/stream-names.js';

const scripts = {
  // COMP_WORDS is split at ":" and "=" too, and bash replaces only the part behind them.
  bash: `_logboom() {
  local line=\${COMP_LINE:0:COMP_POINT} words candidate
  read -ra words <<<"$line"
  [[ $line == *[[:space:]] ]] && words+=('')
  local word=\${words[\${#words[@]} - 1]}
  local kept=\${word%"$2"}
  COMPREPLY=()
  while IFS= read -r candidate; do
    COMPREPLY+=("\${candidate#"$kept"}")
  done < <(logboom __complete -- "\${words[@]:1}" 2>/dev/null)
}
complete -o default -F _logboom logboom
`,
  zsh: `_logboom() {
  local -a candidates
  candidates=(\${(f)"$(logboom __complete -- "\${(@)words[2,CURRENT]}" 2>/dev/null)"})
  if (( $#candidates )); then compadd -a candidates; else _files; fi
}
compdef _logboom logboom
`,
  fish: `function __logboom_complete
  set -l words (commandline -opc)
  set -l word (commandline -ct)
  logboom __complete -- $words[2..-1] "$word" 2>/dev/null | string match -e ''
  or __fish_complete_path "$word"
end
complete -c logboom -f -a '(__logboom_complete)'
`,
};

const examples = `
Completes commands, options, their choices, and the names of streams, topics,
groups and exports.

Examples:
  logboom completion fish > ~/.config/fish/completions/logboom.fish
  eval "$(logboom completion bash)"      in ~/.bashrc
  eval "$(logboom completion zsh)"       in ~/.zshrc, after compinit
`;

const namesByKind: Readonly<Record<NameKind, typeof someStreamNames>> = {
  stream: someStreamNames,
  topic: someTopicNames,
  group: someGroupNames,
  export: someExportNames,
  topics: async (client, word = '') => {
    const earlier = word.slice(0, word.lastIndexOf(',') + 1);
    return (await someTopicNames(client, word.slice(earlier.length))).map((name) => earlier + name);
  },
};

export function addCompletionCommands(program: Command, io: CommandIo): void {
  const print = (text: string): Promise<void> => makeContext(io, 'text').output.write(text);
  program
    .command('completion')
    .description('print a completion script for a shell')
    .addArgument(new Argument('<shell>', 'name of the shell').choices(Object.keys(scripts)))
    .addHelpText('after', examples)
    .action((shell: keyof typeof scripts) => print(scripts[shell]));
  program
    .command('__complete', { hidden: true })
    .argument('[words...]')
    .action(async (words: string[]) => {
      const word = words.at(-1) ?? '';
      const candidates = await candidatesOf(program, words.slice(0, -1), word);
      await print(candidates.flatMap((name) => (name.startsWith(word) ? `${name}\n` : [])).join(''));
    });
}

/** Returns the completions of `word`, which follows the words `before`. With an empty list, the shell offers files. */
async function candidatesOf(command: Command, before: string[], word: string): Promise<readonly string[]> {
  const [first, ...rest] = before;
  const child = command.commands.find((each) => each.name() === first || each.aliases().includes(first ?? ''));
  if (child) return candidatesOf(child, rest, word);

  const help = command.createHelp();
  const options = help.visibleOptions(command);
  const optionNamed = (flag = ''): Option | undefined =>
    options.find(({ short, long }) => flag === short || flag === long);
  const open = optionNamed(before.at(-1));
  if (open instanceof NameOption) {
    command.parseOptions(before.slice(0, -1));
    return namesOf(command, open.kind, word);
  }
  if (open?.required || (open?.optional && !word.startsWith('-'))) return open.argChoices ?? [];
  const [, flag] = /^(--[^=]+)=/.exec(word) ?? [];
  if (flag !== undefined) return optionNamed(flag)?.argChoices?.map((choice) => `${flag}=${choice}`) ?? [];
  if (word.startsWith('-')) return options.flatMap(({ long }) => long ?? []);
  if (command.commands.length > 0)
    return first === undefined ? help.visibleCommands(command).map((each) => each.name()) : [];

  // Parsing also takes --address and the credentials from the line.
  const argument = command.registeredArguments[command.parseOptions(before).operands.length];
  if (!(argument instanceof NameArgument)) return argument?.argChoices ?? [];
  return namesOf(command, argument.kind, word);
}

function namesOf(command: Command, kind: NameKind, word: string): Promise<string[]> {
  const someNames = namesByKind[kind];
  return withClient(command.opts<CommonOptions>(), (client) => someNames(client, word), {
    retry: { attemptsMax: 1 },
  });
}
