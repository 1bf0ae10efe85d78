/** Lets the packaged programs publish without copying the data, which takes about 40 MiB in a backlog of large messages. */

const WITHOUT_COPIES = Symbol('withoutCopies');

/**
 * Marks the options of `pubsubPublisher`. Its caller must then never change the data of a message.
 *
 * @internal
 */
export const withoutCopies = <Options extends object>(options: Options): Options => ({
  ...options,
  [WITHOUT_COPIES]: true,
});

export const copiesData = (options: object): boolean => !(WITHOUT_COPIES in options);
