/** Line filters that the index is known to serve badly. They have sets of their own, so that no mean hides them. */
import { user } from '../fleet/fleet.js';
import { all } from './fleet-lines.js';
import { newest, pageOf, perStep, sumOf, type Question } from './question.js';

export const slowFleetQuestions = (): Question<unknown>[] => [
  {
    kind: 'look-up',
    name: 'a short id with digits',
    logql: `${all} |= "${user}"`,
    logsql: `user:${user} ${newest}`,
    oracle: pageOf(({ text }) => text.includes(user)),
  },
];

export const slowNestedQuestions = (): Question<unknown>[] => [
  {
    kind: 'scan',
    name: 'a key with its value',
    logql: `sum(count_over_time(${all} |= \`"level":"error"\` [5m]))`,
    logsql: `level:=error ${perStep}`,
    oracle: sumOf(({ text }) => text.includes('"level":"error"')),
  },
  {
    kind: 'scan',
    name: 'an expression with a gap',
    logql: `sum(count_over_time(${all} |~ "timed.*out" [5m]))`,
    logsql: `~"timed.*out" ${perStep}`,
    oracle: sumOf(({ text }) => /timed.*out/.test(text)),
  },
];
