# For tests/lint.sh. The web page runs in a browser, everything else in Node.js.
extends: eslint:recommended
env: {es2022: true}
parserOptions: {sourceType: module}
overrides:
  - files: ["lib/page/**"]
    env: {browser: true}
  - files: ["*"]
    excludedFiles: ["lib/page/**"]
    env: {node: true}
