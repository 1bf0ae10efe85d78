"""Publishes attribute values as Python prints them. The argument is the current Unix time, a whole hour.

Each message's data is the number of milliseconds after which it is due, or "never", and then a unique label.
"""
import itertools
import os
import sys
from datetime import datetime, timedelta, timezone
from email.utils import format_datetime

from google.cloud import pubsub_v1

publisher = pubsub_v1.PublisherClient()
topic = publisher.topic_path(os.environ["GOOGLE_CLOUD_PROJECT"], "pipeline-in")
counter = itertools.count()


def publish(due_ms, **values):
    attributes = {name: str(value) for name, value in values.items()}
    text = f"{due_ms} #{next(counter)} {attributes}"
    publisher.publish(topic, text.encode(), **attributes).result()
    print(text)


for due_ms, delay in [
    (0, timedelta()),
    (0, timedelta(seconds=-90)),
    (1, timedelta(microseconds=50)),
    (90_500, timedelta(seconds=90.5)),
    (300_000, timedelta(minutes=5)),
    (86_400_000, timedelta(days=1)),
    (10_368_000_000, timedelta(days=120)),
]:
    for value in [delay, delay.total_seconds(), f"{delay.total_seconds()}s"]:
        publish(due_ms, delay=value)
publish(300_000, delay=300)

now = datetime.fromtimestamp(int(sys.argv[1]), timezone.utc)
for due_ms in [90_500, 300_000]:
    due = now + timedelta(milliseconds=due_ms)
    for value in [due, due.isoformat(), due.timestamp(), int(due.timestamp() * 1000)]:
        publish(due_ms, deliverAt=value)
due = now + timedelta(minutes=5)
local = due.astimezone(timezone(timedelta(hours=-3.5)))
for value in [local, local.isoformat(), format_datetime(local), format_datetime(due, usegmt=True)]:
    publish(300_000, deliverAt=value)
publish("never", deliverAt=due.replace(tzinfo=None))

# The forms of .NET, JavaScript and SQL databases, and those that people type.
for value in ["00:05:00", "0.00:05:00", "5m", "300000ms", "P0DT4M60S"]:
    publish(300_000, delay=value)
for layout in ["%FT%T.0000000+00:00", "%a %b %d %Y %T GMT%z (%Z)", "%F %T+00", "%F %T %Z"]:
    publish(300_000, deliverAt=due.strftime(layout))

publish("never", scheduleKey="canceled", delay=300)
publish("never", scheduleKey="canceled", cancel=True)
publish(300_000, scheduleKey="kept", delay=300, cancel=False)
publish(3_600_000, scheduleKey="macro", scheduleCron="@hourly")
publish(300_000, scheduleKey="prefix", scheduleCron="CRON_TZ=Asia/Kolkata 35 * * * *")

for sequence in [f"{4:e}", 3.0, 2, f"{1:03}"]:
    publish(0, sequenceKey="stream", sequence=sequence)
