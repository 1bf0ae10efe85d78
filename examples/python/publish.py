"""Requests each guarantee by setting message attributes."""
import os
import sys
from datetime import timedelta

from google.cloud import pubsub_v1

publisher = pubsub_v1.PublisherClient()
orders, reminders, parcels = sys.argv[1:] or ["pipeline-in"] * 3


def publish(topic, text, **attributes):
    path = publisher.topic_path(os.environ["GOOGLE_CLOUD_PROJECT"], topic)
    publisher.publish(path, text.encode(), **attributes).result()


publish(orders, "paid", dedupId="payment-42")
publish(orders, "paid", dedupId="payment-42")
publish(parcels, "shipped", sequenceKey="parcel-7", sequence="2")
publish(parcels, "packed", sequenceKey="parcel-7", sequence="1")
publish(reminders, "reminder", dedupId="reminder-42", delay=str(timedelta(seconds=2)))
