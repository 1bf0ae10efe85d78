export { type GoogleApis, googleApis, needsGcloud } from '../google/server.ts';
