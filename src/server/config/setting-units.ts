/** The units in which the tables of settings write their defaults and ranges. */
export const kib = 2 ** 10;
export const mib = 2 ** 20;
export const gib = 2 ** 30;
export const tib = 2 ** 40;
export const secondMs = 1000;
export const minuteMs = 60 * secondMs;
export const dayMs = 24 * 60 * minuteMs;
