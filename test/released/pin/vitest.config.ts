// Pinning runs under vitest because the helpers that start nodes clean up with its hooks. See docs/reference/compatibility.md.
import { defineConfig } from 'vitest/config';

export default defineConfig({
  test: {
    root: import.meta.dirname,
    include: ['*.pin.ts'],
    fileParallelism: false,
    testTimeout: 900_000,
    expect: { poll: { timeout: 60_000 } },
  },
});
