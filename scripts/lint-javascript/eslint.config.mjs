// scripts/lint copies this folder into the build cache and installs the packages there.
import js from "@eslint/js";

const PARSES_HTML = "/^(innerHTML|outerHTML|insertAdjacentHTML|srcdoc|setHTMLUnsafe|createContextualFragment)$/";

export default [
  js.configs.recommended,
  {
    // Type declarations belong in JSDoc comments, so TypeScript syntax is an error.
    files: ["**/*.{js,mjs,cjs,jsx,ts,mts,cts,tsx}"],
    linterOptions: { reportUnusedDisableDirectives: "error" },
    rules: {
      "no-undef": "off", // tsc reports unknown names, and knows the browser's.
      eqeqeq: "error",
      "no-eval": "error",
      "no-implied-eval": "error",
      "no-new-func": "error",
      "no-console": "error",
      "no-var": "error",
      "prefer-const": "error",
      "max-lines-per-function": ["error", 100],
      "no-restricted-syntax": ["error", {
        selector: `MemberExpression[property.name=${PARSES_HTML}]`,
        message: "Names and content must stay text. Build elements with h() from dom.js.",
      }],
    },
  },
];
