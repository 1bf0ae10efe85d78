"""Publishes a received message again, or a new message that it causes."""
import os
from datetime import timedelta
from hashlib import sha256

from google.cloud import pubsub_v1

publisher = pubsub_v1.PublisherClient()
OWN_ATTRIBUTES = {"tenant"}


def forward(message, topic, data, part, **attributes):
    own = {name: value for name, value in message.attributes.items() if name in OWN_ATTRIBUTES}
    dedup_id = sha256(f"{message.attributes['dedupId']}/{part}".encode()).hexdigest()
    path = publisher.topic_path(os.environ["GOOGLE_CLOUD_PROJECT"], topic)
    publisher.publish(path, data, dedupId=dedup_id, **own, **attributes).result()


def retry_later(message):
    forward(message, "pipeline-in", message.data, "retry", delay=str(timedelta(minutes=5)))
