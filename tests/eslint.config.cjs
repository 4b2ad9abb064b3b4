// For tests/lint.sh. The web page runs in a browser, everything else in Node.js.
const js = require('@eslint/js');
const globals = require('globals');

module.exports = [
    js.configs.recommended,
    { files: ['lib/page/**'], languageOptions: { globals: globals.browser } },
    { ignores: ['lib/page/**'], languageOptions: { globals: globals.node } },
];
