// Patterns are relative to the root of the repository, where `make lint-js` runs ESLint.
import js from "@eslint/js";
import globals from "globals";

export default [
  { ignores: ["bin/", "dist/", "internal/web/assets/uplot-*/"] },
  js.configs.recommended,
  {
    linterOptions: { reportUnusedDisableDirectives: "error" },
    rules: { eqeqeq: "error", "no-eval": "error", "no-implied-eval": "error", "no-var": "error", "prefer-const": "error" },
  },
  { ignores: ["internal/web/assets/**"], languageOptions: { globals: globals.node } },
  {
    files: ["internal/web/assets/**/*.js"],
    languageOptions: { sourceType: "script", globals: { ...globals.browser, uPlot: "readonly" } },
  },
  { files: ["testdata/lance/make-fixtures.js"], rules: { eqeqeq: "off" } }, // checked for mistakes, not for style
];
