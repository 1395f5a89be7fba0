// CommonJS, because only `require` finds the tools by NODE_PATH.
const { configs } = require("@eslint/js");

const PARSES_MARKUP = `/^(${[
  "innerHTML",
  "outerHTML",
  "insertAdjacentHTML",
  "setHTML",
  "setHTMLUnsafe",
  "parseHTMLUnsafe",
  "createContextualFragment",
  "DOMParser",
  "srcdoc",
].join("|")})$/`;
const message = "Names and messages stay text: use textContent or append().";

module.exports = [
  configs.recommended,
  {
    linterOptions: { noInlineConfig: true },
    languageOptions: {
      ecmaVersion: 2022,
      // The rules against eval look only at declared globals.
      globals: { window: "readonly", setTimeout: "readonly", setInterval: "readonly" },
    },
    rules: {
      // tsc knows the browser's names, and reports any other.
      "no-undef": "off",
      "no-unused-vars": ["error", { argsIgnorePattern: "^_" }],
      eqeqeq: ["error", "always", { null: "ignore" }],
      "no-var": "error",
      "prefer-const": "error",
      "no-eval": "error",
      "no-implied-eval": "error",
      "no-new-func": "error",
      "no-script-url": "error",
      "no-restricted-properties": [
        "error",
        { object: "document", property: "write", message },
        { object: "document", property: "writeln", message },
        { object: "cockpit", property: "script", message: "Use spawn(): no shell." },
      ],
      "no-restricted-syntax": [
        "error",
        { selector: `Identifier[name=${PARSES_MARKUP}]`, message },
        { selector: `Literal[value=${PARSES_MARKUP}]`, message },
      ],
    },
  },
];
