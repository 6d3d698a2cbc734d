// Flags of V8 for a process that runs much code for a minute or so, such as a test's worker or a check. Node.js 20 spends a quarter
// of that time on optimizing code that hardly runs again. Later versions have a cheaper compiler for such code.

/** A function is optimized seven times as late as by default, and with less inlining. */
export const shortRunFlags = process.versions.node.startsWith('20.')
  ? ['--interrupt-budget=1000000', '--max-inlined-bytecode-size-cumulative=200']
  : [];
