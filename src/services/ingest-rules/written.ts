/** Validates written rule sets. This compiles users' patterns, so a node runs it in the query pool. */
import { UserRegexp } from '../../lib/parsers/pattern.js';
import { compileRedaction, type Parsing } from '../../server/pipelines/check-parsing.js';
import { ConfigField, FieldError } from '../../server/pipelines/field.js';
import { readMask, readPattern, rulesOf } from '../../server/pipelines/schema.js';
import { readName, readTopic } from '../../server/pipelines/values.js';
import { systemPrefix, type Condition, type Route, type RuleSet } from './rule-set.js';

const ofAgent = "it belongs to an agent's pipeline; see `logboom pipeline apply`";
const hints = {
  ...Object.fromEntries(['files', 'containers', 'parser', 'multiline', 'pipelines'].map((key) => [key, ofAgent])),
  groups: 'alerting rules are for `logboom alert apply`, and pipelines of agents for `logboom pipeline apply`',
  redact: 'did you mean mask?',
  where: 'put it into an item of "drop" or "route"',
};
const ruleHints = { match: 'did you mean where?', if: 'did you mean where?', when: 'did you mean where?' };

/** @throws LogboomError CONFIGURATION_INVALID */
export function checkRuleSets(definitions: readonly string[]): RuleSet[] {
  const names = new Set<string>();
  return definitions.map((definition, index) => {
    const field = new ConfigField(definition, ['rules', index]);
    let value: unknown;
    try {
      value = JSON.parse(definition);
    } catch {
      field.refuseValue('is not JSON');
    }
    return readRuleSet(field.with(value), names);
  });
}

/** @param names the names that are taken, to which this set's is added */
export function readRuleSet(field: ConfigField, names: Set<string>): RuleSet {
  const given = field.fields(['name', 'topics', 'drop', 'mask', 'route', 'maxTopics', 'allWriters'], hints);
  const name = readName(given.name ?? field.refuse('a rule set needs a "name"'));
  if (names.has(name)) given.name?.refuseValue('is the name of two rule sets; rename one');
  names.add(name);
  const topics = given.topics?.items().map(readTopicChoice) ?? [];
  if (topics.length === 0) field.refuse(`a rule set needs "topics", as in topics: [web, 'app-*']`);
  if (!given.drop && !given.mask && !given.route) field.refuse('a rule set needs "drop", "mask" or "route"');
  const mask = (given.mask ? rulesOf(given.mask) : []).map((item) => {
    const rule = readMask(item);
    checkPatterns(item, { mask: [rule] });
    return rule;
  });
  const allWriters = given.allWriters?.flag() ?? false;
  if (allWriters && mask.length === 0)
    given.allWriters?.refuse('applies only to masks, and the set has none; drops and routes cannot cover all writers');
  return {
    name,
    topics,
    drop: given.drop ? rulesOf(given.drop).map(readDrop) : [],
    mask,
    route: given.route ? rulesOf(given.route).map(readRoute) : [],
    maxTopics: given.maxTopics?.count(1, 1000) ?? 100,
    ...(allWriters && { allWriters }),
    seesAllFields: true,
  };
}

function checkPatterns(field: ConfigField, rules: Parsing): void {
  try {
    compileRedaction(rules);
  } catch (error) {
    if (error instanceof FieldError) field.refuse(error.problem);
    throw error;
  }
}

function readChoice(field: ConfigField): string {
  const text = field.line();
  return text.slice(0, -1).includes('*') ? field.refuseValue('may have a * only at its end') : text;
}

/** A value that was meant as a comparison would silently match nothing. */
function readValueChoice(field: ConfigField): string {
  return /^([<>]=? *-?[\d.]+\w*$|!=|[=!]~)/.test(field.line())
    ? field.refuseValue("looks like a comparison, but is matched as text; list the values, as in ['4*', '5*']")
    : readChoice(field);
}

function readTopicChoice(field: ConfigField): string {
  const choice = readChoice(field);
  checkTopic(field, choice.replace('*', 'x'));
  return choice;
}

function checkTopic(field: ConfigField, example: string): void {
  if (readTopic(field.with(example)).startsWith(systemPrefix))
    field.refuseValue(`begins with "${systemPrefix}", as only system topics do`);
}

function readCondition(field: ConfigField): Condition {
  const condition = field.entries().map(([name, values]) => [name, values.items().map(readValueChoice)] as const);
  if (condition.length === 0 || condition.some(([, values]) => values.length === 0))
    field.refuse('needs a label or field and its value, as in where: {level: debug}');
  return condition;
}

function readDrop(field: ConfigField): string | Condition {
  if (field.isMap) {
    const { where } = field.fields(['where'], { ...ruleHints, pattern: 'write a pattern by itself' });
    return readCondition(where ?? field.refuse('needs a pattern, or "where"'));
  }
  const pattern = readPattern(field);
  checkPatterns(field, { drop: [pattern] });
  // The agent's check lets `a|` and `\w*` pass, and must go on accepting what it has accepted.
  if (new UserRegexp(pattern).exec('\x01')?.[0] === '')
    field.refuseValue('matches every line; look for a stray | or *');
  return pattern;
}

function readRoute(field: ConfigField): Route {
  const given = field.fields(['where', 'to'], { ...ruleHints, topic: 'did you mean to?' });
  const target = given.to ?? field.refuse(`needs "to", as in to: 'team-{team}'`);
  if (/\$\{|\{\{|%\{/.test(target.line())) target.refuseValue("must name a label or field as in 'team-{team}'");
  const to = target.line().split(/\{ *([^{} ]+) *\}/);
  checkTopic(target, to.map((part, index) => (index % 2 === 0 ? part : 'x')).join(''));
  return { where: given.where ? readCondition(given.where) : [], to };
}
