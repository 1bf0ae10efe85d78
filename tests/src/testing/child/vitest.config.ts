/** A project that has installed the library needs none of this: here it is a workspace that runs from its sources. */
export default {
  ssr: { resolve: { conditions: ['source'] } },
  test: {
    include: ['*.vitest.ts'],
    cache: false,
    testTimeout: 120_000,
    server: { deps: { external: [/shared/] } },
  },
};
