// The project's own rules for the linter. .oxlint.config.mjs says where they apply.

/** `new Date(timeMs)` stays allowed, because it only formats a time that came from the clock port. */
const noCurrentDate = {
  create: (context) => ({
    ":matches(NewExpression, CallExpression)[callee.name='Date'][arguments.length=0]": (node) =>
      context.report({ node, message: 'The simulator cannot control the current date: take it from the clock port.' }),
  }),
};

export default { meta: { name: 'logboom' }, rules: { 'no-current-date': noCurrentDate } };
