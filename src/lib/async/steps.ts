/** Long computations on the main thread, written as generators that yield where other work may run. */
import { sleep, type Clock } from '../base/ports/clock.js';

export type Steps<Result> = Generator<void, Result, void>;

/** This many small items take a few milliseconds. */
const itemsInStep = 2000;

export function atOnce<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

export async function inSlices<Result>(clock: Clock, steps: Steps<Result>): Promise<Result> {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    await sleep(clock, 0);
  }
}

/** Yields after every `itemsInStep` items, so a short list runs in one step. */
export function* forEachInSteps<Item>(items: Iterable<Item>, visit: (item: Item) => void): Steps<void> {
  let count = 0;
  for (const item of items) {
    visit(item);
    if ((count += 1) % itemsInStep === 0) yield;
  }
}
