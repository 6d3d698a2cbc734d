/**
 * Plans the stages of a log query, for records and for columns alike: it leaves out those whose results nobody reads,
 * and moves each filter before the stages that it does not depend on.
 */
import { topicLabel } from '../common/records.js';
import type { LogQuery, Matcher, Stage } from '../common/syntax.js';
import { detectedLevelLabel } from './detected-level.js';
import { allLabels, effectsOf, errorLabels, theLine, type Effects } from './effects.js';
import { isErrorLabel } from './stage.js';

/** The parts that a log query returns. */
export const wholeEntry: readonly string[] = [theLine, allLabels];

export interface Plan {
  readonly selector: LogQuery['selector'];
  /** The stages in the order to evaluate them. They pass the same records as those of the query. */
  readonly stages: readonly Stage[];
  /** The number of stages up to the last filter. The others are needed only for an entry that is read. */
  readonly decidingCount: number;
}

interface Step extends Effects {
  readonly stage: Stage;
}

const isFilter = ({ type }: Stage): boolean => type === 'line-filter' || type === 'label-filter';

/** @param reads the parts of an entry that its consumer reads, as effects.ts names them */
export function planOf(log: LogQuery, reads: readonly string[] = wholeEntry): Plan {
  const stages = withFiltersFirst(liveSteps(stepsOf(log), reads)).map(({ stage }) => stage);
  return { selector: log.selector, stages, decidingCount: stages.findLastIndex(isFilter) + 1 };
}

function stepsOf({ selector, stages }: LogQuery): Step[] {
  let set = [topicLabel, detectedLevelLabel, ...selector.filter(needsValue).map(({ name }) => name)];
  return stages.map((stage) => {
    const before = set;
    const effects = effectsOf(stage, (name) => before.includes(name));
    set = before.filter((name) => !effects.writes(name));
    return { ...effects, stage };
  });
}

function needsValue({ operator, value }: Matcher): boolean {
  if (operator === '=~') return value === '.+';
  return operator === '=' ? value !== '' : operator === '!=' && value === '';
}

const seesErrors = (parts: readonly string[]): boolean =>
  parts.some((part) => part === allLabels || isErrorLabel(part));

/** A template that is not evaluated takes no memory, so its limit of size is no reason to keep it. */
function liveSteps(steps: readonly Step[], reads: readonly string[]): Step[] {
  const live: Step[] = [];
  let wanted = reads;
  for (const step of steps.toReversed()) {
    const { stage } = step;
    if (
      isFilter(stage) ||
      wanted.some((part) => step.writes(part)) ||
      (step.fails === 'on-input' && seesErrors(wanted))
    ) {
      live.unshift(step);
      const kept = stage.type === 'keep' && wanted.includes(allLabels) ? [...namesIn(stage), ...errorLabels] : [];
      wanted = [...new Set([...wanted.filter((part) => !step.removes(part)), ...kept, ...step.reads])];
    }
  }
  return live;
}

const namesIn = ({ labels }: Stage & { readonly type: 'drop' | 'keep' }): string[] =>
  labels.map((label) => (typeof label === 'string' ? label : label.name));

function withFiltersFirst(steps: readonly Step[]): Step[] {
  const ordered: Step[] = [];
  for (const step of steps) {
    let at = isFilter(step.stage) ? ordered.findLastIndex((earlier) => dependsOn(step, earlier)) + 1 : ordered.length;
    // Filters that end up side by side keep the order that their author chose.
    while (at < ordered.length && isFilter((ordered[at] as Step).stage)) at += 1;
    ordered.splice(at, 0, step);
  }
  return ordered;
}

const dependsOn = (filter: Step, earlier: Step): boolean =>
  filter.reads.some((part) => earlier.writes(part)) ||
  (earlier.fails !== 'never' && seesErrors(filter.reads)) ||
  (filter.fails !== 'never' && seesErrors(earlier.reads));
