/** The questions of bench/fleet as the panels of a dashboard, over the routes that Grafana uses. */
import type { Answer } from '../../../bench/driver/answers.js';
import { askLoki } from '../../../bench/driver/systems.js';
import type { Question } from '../../../bench/fleet/questions.js';
import type { Run, Workload } from '../run.js';
import type { Site } from '../site.js';
import type { FleetSenders, Window } from './fleet.js';

export function dashboards(run: Run, site: Site, fleet: FleetSenders): Workload {
  const ask = (question: Question, window: Window): Promise<Answer> => {
    const logql = question.logql.replace('[5m]', `[${window.stepMs}ms]`);
    // A point of a graph counts the step before it.
    const startMs = window.startMs + (question.kind === 'graph' ? window.stepMs : 0);
    return askLoki((route) => site.loki('reader', route), { ...question, logql }, { ...window, startMs });
  };
  const random = run.random();
  let turn = 0;
  const choose = (questions: Question[]): Question => {
    // The instant questions have no exact answer, or are about the end of the whole plan.
    const panels = questions.filter(({ kind }) => kind !== 'instant');
    return panels[turn++ % panels.length]!;
  };
  return {
    name: 'dashboards',
    work: () => run.repeat('dashboard answers', 3000, () => fleet.verify(random, choose, ask)),
  };
}
