// An ordinary subscriber of the function's output topic.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log"
	"os"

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
	subscriber := client.Subscriber(cmp.Or(flag.Arg(0), "pipeline-out-sub"))
	err = subscriber.Receive(ctx, func(_ context.Context, message *pubsub.Message) {
		// Use the dedupId as the idempotency key for your side effects.
		fmt.Println(string(message.Data), message.Attributes["dedupId"])
		message.Ack()
	})
	if err != nil {
		log.Fatal(err)
	}
}
