// Labs type the commands of the manual, and take minutes. They read a page without its sentences, so that only a change of its code repeats them.

/** Where a snapshot has the code of each page. test/src/lab-kit/page-steps.ts reads it from there. */
export const CODE_OF_PAGES = "build/code-of-pages/";

/** The input of a job that has read only the code of a page. @type {(page: string) => string} */
export const codeInput = (page) => `the code in ${page}`;

/** The blocks of code in a page, each with the comment that marks it. @type {(text: string) => string} */
export const codeOf = (text) => (text.match(/^(<!--.*-->\n+)? *```[^]*?^ *```$/gm) ?? []).join("\n\n");
