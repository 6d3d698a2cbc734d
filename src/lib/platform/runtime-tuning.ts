/**
 * Whether this process may tune V8 and glibc (docs/internals/workarounds.md). The switch is no setting, because
 * bin/logboom.cjs needs it before any configuration is read. That file also validates the value.
 */
export const isRuntimeTuned: boolean = process.env['LOGBOOM_RUNTIME_TUNING'] !== 'off';
