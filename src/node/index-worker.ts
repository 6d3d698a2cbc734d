/** The module of the threads that write segments. They have a pool of their own, because no query should wait for a build. */
import { serveTasks } from '../lib/platform/worker-pool.js';
import { writeSegmentTask } from '../services/query/index/tasks.js';
import { buildSealedTask } from '../services/query/sealed/build-task.js';
import { freeKernelMemory } from '../services/query/segment/write/kernels.js';

/** New memory costs a build some tens of milliseconds, which is little after a pause this long. */
const pauseMs = 4000;
const pause = setTimeout(freeKernelMemory, pauseMs).unref();

serveTasks([writeSegmentTask, buildSealedTask], () => pause.refresh());
