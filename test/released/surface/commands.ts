/** Commands, arguments, flags and environment variables, from the `--help` of every command. */
import type { Build } from '../support/build.js';

export async function commandFacts(build: Build, command: readonly string[] = []): Promise<string[]> {
  const help = await build.output([...command, '--help']);
  const name = ['logboom', ...command].join(' ');
  const facts = [`cli ${name}`];

  const usage = (/^Usage: (.*)/.exec(help)?.[1] ?? '').replaceAll(/ \[(options|command)\]/g, '');
  const parameters = usage.match(/[<[]\S+/g) ?? [];
  facts.push(...parameters.map((text, index) => `cli ${name} argument ${index}${text.includes('...') ? '...' : ''}`));
  const required = parameters.flatMap((text, index) => (text.startsWith('<') ? [index] : []));
  facts.push(`cli ${name} needs [${required.join(' ')}]`);

  for (const [term, description] of itemsOf(help, 'Options')) {
    const value = /[<[]/.test(term) ? ' VALUE' : '';
    const flags = term.match(/(?<=^| )-[\w-]+/g) ?? [];
    const choices = /choices: ((?:"[^"]*"(?:, )?)+)/.exec(description)?.[1]?.match(/\w+/g) ?? [];
    facts.push(
      ...flags.map((flag) => `cli ${name} ${flag}${value}`),
      ...choices.map((choice) => `cli ${name} ${flags.at(-1)} ${choice}`),
      ...(description.match(/LOGBOOM_\w+/g) ?? []).map((variable) => `cli variable ${variable}`),
    );
  }

  for (const [term] of itemsOf(help, 'Commands')) {
    const [child = '', ...aliases] = term.split(' ')[0]!.split('|');
    if (child === 'help') continue;
    facts.push(...aliases.map((alias) => `cli ${name} ${alias}`), ...(await commandFacts(build, [...command, child])));
  }
  return facts;
}

/** Term and description of each item under a heading. */
function itemsOf(help: string, heading: string): [string, string][] {
  const section = help
    .split('\n\n')
    .filter((text) => new RegExp(`^${heading}( to .*)?:\n`).test(text))
    .join('\n');
  return section
    .split(/\n {2}(?=\S)/)
    .slice(1)
    .map((item) => {
      const [term = '', ...description] = item.split(/\s{2,}/);
      return [term, description.join(' ')];
    });
}
