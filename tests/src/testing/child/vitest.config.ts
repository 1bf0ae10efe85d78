/**
 * This config is needed only because the workspace runs the library from source. A project that installs the library
 * does not need it.
 */
export default {
  ssr: { resolve: { conditions: ['source'] } },
  test: {
    include: ['*.vitest.ts'],
    cache: false,
    testTimeout: 120_000,
    server: { deps: { external: [/shared/] } },
  },
};
