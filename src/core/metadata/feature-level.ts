import { fifthFeatureLevel } from '../../lib/base/feature-level.js';

/** The highest level that this build supports; it reads all levels from 1. */
export const supportedFeatureLevel: number = fifthFeatureLevel;
