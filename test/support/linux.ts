import type { TestContext } from 'vitest';

export const isLinux: boolean = process.platform === 'linux';

/** Skips the running test on other systems. `feature` is what the test uses of Linux, and goes into the report. */
export function needsLinux(context: Pick<TestContext, 'skip'>, feature: string): void {
  context.skip(!isLinux, `needs Linux, for ${feature}`);
}
