"""Requests each guarantee by setting message attributes."""
import os
from datetime import timedelta

from google.cloud import pubsub_v1

publisher = pubsub_v1.PublisherClient()
topic = publisher.topic_path(os.environ["GOOGLE_CLOUD_PROJECT"], "pipeline-in")


def publish(text, **attributes):
    publisher.publish(topic, text.encode(), **attributes).result()


publish("paid", dedupId="payment-42")
publish("paid", dedupId="payment-42")
publish("shipped", sequenceKey="parcel-7", sequence="2")
publish("packed", sequenceKey="parcel-7", sequence="1")
publish("reminder", dedupId="reminder-42", delay=str(timedelta(seconds=2)))
