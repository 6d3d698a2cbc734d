/** Runs before each test file. Without it fast-check draws a new seed for every property. */
import fc from 'fast-check';
import { testSeed } from '../integration/support/random.js';

fc.configureGlobal({ seed: testSeed() });
