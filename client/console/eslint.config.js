import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import typescript from "typescript-eslint";

export default defineConfig(
  { ignores: ["src/schema.d.ts"] },
  js.configs.recommended,
  {
    files: ["src/**/*.{ts,tsx}"],
    extends: [typescript.configs.recommendedTypeChecked],
    languageOptions: { parserOptions: { projectService: true } },
    rules: {
      "no-restricted-syntax": [
        "error",
        {
          selector: "Identifier[name=/^(inner|outer)HTML$/], JSXIdentifier[name='dangerouslySetInnerHTML']",
          message: "Names and contents of files must stay text.",
        },
      ],
    },
  },
  // They run in Node and, in parts, in the page.
  { files: ["tests/**", "*.js"], rules: { "no-undef": "off" } },
);
