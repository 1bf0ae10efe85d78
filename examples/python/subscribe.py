"""An ordinary subscriber of the function's output topic."""
import os
import sys

from google.cloud import pubsub_v1


def handle(message):
    # Use the dedupId as the idempotency key for your side effects.
    line = f"{message.data.decode()} {message.attributes['dedupId']}\n"
    print(line, end="", flush=True)
    message.ack()


subscription = sys.argv[1] if len(sys.argv) > 1 else "pipeline-out-sub"
with pubsub_v1.SubscriberClient() as subscriber:
    name = subscriber.subscription_path(os.environ["GOOGLE_CLOUD_PROJECT"], subscription)
    subscriber.subscribe(name, handle).result()
