// What the bundle of the simulator takes for the global `Buffer` (cluster-sim/cli/bundle.ts).
export { Buffer } from 'node:buffer';
