// Requests each guarantee by setting message attributes.
package main

import (
	"cmp"
	"context"
	"flag"
	"log"
	"os"
	"time"

	"cloud.google.com/go/pubsub/v2"
)

func main() {
	ctx := context.Background()
	client, err := pubsub.NewClient(ctx, os.Getenv("GOOGLE_CLOUD_PROJECT"))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	flag.Parse()
	orders := client.Publisher(cmp.Or(flag.Arg(0), "pipeline-in"))
	defer orders.Stop()
	reminders := client.Publisher(cmp.Or(flag.Arg(1), "pipeline-in"))
	defer reminders.Stop()
	parcels := client.Publisher(cmp.Or(flag.Arg(2), "pipeline-in"))
	defer parcels.Stop()

	publish := func(publisher *pubsub.Publisher, text string, attributes map[string]string) {
		message := &pubsub.Message{Data: []byte(text), Attributes: attributes}
		if _, err := publisher.Publish(ctx, message).Get(ctx); err != nil {
			log.Fatal(err)
		}
	}
	publish(orders, "paid", map[string]string{"dedupId": "payment-42"})
	publish(orders, "paid", map[string]string{"dedupId": "payment-42"})
	publish(parcels, "shipped", map[string]string{"sequenceKey": "parcel-7", "sequence": "2"})
	publish(parcels, "packed", map[string]string{"sequenceKey": "parcel-7", "sequence": "1"})
	publish(reminders, "reminder", map[string]string{"dedupId": "reminder-42", "delay": (2 * time.Second).String()})
}
