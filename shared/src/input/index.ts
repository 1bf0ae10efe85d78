/**
 * Reads everything that people write: text files, JSON and YAML. Input is read exactly or rejected with its place.
 *
 * The emulator's package bundles its own copy of this folder, so that neither package depends on the
 * other. Files here must not import anything from the rest of the library.
 */
export { compressJson, parseCompressible } from './compressed.ts';
export { type Document, lineOfError, MAX_DOCUMENT_DEPTH } from './document.ts';
export { parseDuration, UNIT_MS } from './duration.ts';
export { checkJsonDepth, decodeJson } from './json.ts';
export { jsonLines, parseJsonDocument } from './json-document.ts';
export { nearest } from './nearest.ts';
export { discardBody, readRequestBody } from './request-body.ts';
export { fitsShellWord, shellWord } from './shell-word.ts';
export { decodeText, InputError, readBytes, readText, toUtf8 } from './text.ts';
export { parseYamlOrJson } from './yaml-document.ts';
