/** Runs as the command of `dev`, and prints what the running stack reports about itself. */
const { GOOGLE_CLOUD_PROJECT, LOCAL_STACK_CONTROL, PUBSUB_EMULATOR_HOST, PUBSUB_GUARANTEES } = process.env;

async function get(url: string): Promise<object> {
  const response = await fetch(url, { signal: AbortSignal.timeout(60_000) });
  if (!response.ok) throw new Error(`${url} returned ${response.status}`);
  return (await response.json()) as object;
}

process.stdout.write(
  JSON.stringify({
    environment: { GOOGLE_CLOUD_PROJECT, PUBSUB_GUARANTEES },
    description: await get(`${LOCAL_STACK_CONTROL}/guarantees.json`),
    ...(await get(`http://${PUBSUB_EMULATOR_HOST}/v1/projects/${GOOGLE_CLOUD_PROJECT}/subscriptions`)),
  }),
);
