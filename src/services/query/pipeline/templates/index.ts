/** Alerts import this file to build their own dialect of LogQL's templates. */
export { compilationOf } from '../stage.js';
export { fixed, variadic, type Context, type Functions, type TemplateFunction } from './function.js';
export { printf } from './printf.js';
export { commonFunctions, compileInDialect, type Dialect, type Fill } from './template.js';
export { Budget, TemplateError, templateTextOf, Time, typeOf, type TemplateValue } from './values.js';
export { parseNumber } from '../units.js';
