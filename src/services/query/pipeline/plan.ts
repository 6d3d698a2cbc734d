/**
 * Plans the stages of a log query, for records and for columns alike: it leaves out those whose results nobody reads,
 * and moves each filter before the stages that it does not depend on.
 */
import { topicLabel } from '../common/records.js';
import type { LogQuery, Matcher, Stage } from '../common/syntax.js';
import { detectedLevelLabel } from './detected-level.js';
import { allLabels, effectsOf, errorLabels, namesListedIn, theLine, type Effects } from './effects.js';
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

/** Follows the labels that every record has, because no parser changes those and a filter on them can go first. */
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

/**
 * Returns the filters, and the stages whose results or errors are read. A template that can only fail by its size is
 * left out, since that limit protects memory which it then does not take.
 */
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
      const kept = stage.type === 'keep' && wanted.includes(allLabels) ? [...namesListedIn(stage), ...errorLabels] : [];
      wanted = [...new Set([...wanted.filter((part) => !step.removes(part)), ...kept, ...step.reads])];
    }
  }
  return live;
}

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

/** A filter stays behind a stage that changes what it reads, and behind one that must not see the filter's own error. */
const dependsOn = (filter: Step, earlier: Step): boolean =>
  filter.reads.some((part) => earlier.writes(part)) ||
  (earlier.fails !== 'never' && seesErrors(filter.reads)) ||
  (filter.fails !== 'never' && seesErrors(earlier.reads));
