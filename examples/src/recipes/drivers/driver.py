"""Calls the recipe as README.md describes."""
import json
import os
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[3] / "python"))
from publish_numbered import database, send

topic, key, *events = sys.argv[1:]
attributes = json.loads(os.environ.get("ATTRIBUTES", "{}"))
parcel = database.document(topic, key)


def send_event(event):
    def change(transaction):
        history = (parcel.get(transaction=transaction).to_dict() or {}).get("history", [])
        transaction.set(parcel, {"history": [*history, event]})
        return event.encode() + b"\xff"

    if event in attributes:
        send(topic, key, event, change, attributes[event])
    else:
        send(topic, key, event, change)


def report(event):
    try:
        send_event(event)
        print(f"sent {event}\n", end="", flush=True)
    except Exception:
        traceback.print_exc()
        print(f"failed {event}\n", end="", flush=True)


if "THREADS" in os.environ:
    with ThreadPoolExecutor(int(os.environ["THREADS"])) as pool:
        pool.map(report, events)
else:
    for event in events:
        send_event(event)
