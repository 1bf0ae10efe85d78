// Requests each guarantee by setting message attributes.
package main

import (
	"context"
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
	publisher := client.Publisher("pipeline-in")
	defer publisher.Stop()

	publish := func(text string, attributes map[string]string) {
		message := &pubsub.Message{Data: []byte(text), Attributes: attributes}
		if _, err := publisher.Publish(ctx, message).Get(ctx); err != nil {
			log.Fatal(err)
		}
	}
	publish("paid", map[string]string{"dedupId": "payment-42"})
	publish("paid", map[string]string{"dedupId": "payment-42"})
	publish("shipped", map[string]string{"sequenceKey": "parcel-7", "sequence": "2"})
	publish("packed", map[string]string{"sequenceKey": "parcel-7", "sequence": "1"})
	publish("reminder", map[string]string{"dedupId": "reminder-42", "delay": (2 * time.Second).String()})
}
