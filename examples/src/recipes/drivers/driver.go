// Calls the recipe as README.md describes. languages.check.ts builds it with a copy of send.go.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"

	"cloud.google.com/go/firestore"
	"cloud.google.com/go/pubsub/v2"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx, project := context.Background(), os.Getenv("GOOGLE_CLOUD_PROJECT")
	db, err := firestore.NewClientWithDatabase(ctx, project, "pubsub-guarantees")
	must(err)
	client, err := pubsub.NewClient(ctx, project)
	must(err)
	var attributes map[string]map[string]string
	must(json.Unmarshal([]byte(cmp.Or(os.Getenv("ATTRIBUTES"), "{}")), &attributes))
	topic, key, events := client.Publisher(os.Args[1]), os.Args[2], os.Args[3:]
	parcel := db.Collection(topic.ID()).Doc(key)

	sendEvent := func(event string) error {
		change := func(tx *firestore.Transaction) ([]byte, error) {
			found, err := tx.GetAll([]*firestore.DocumentRef{parcel})
			if err != nil {
				return nil, err
			}
			history, _ := found[0].Data()["history"].([]any)
			return []byte(event + "\xff"), tx.Set(parcel, map[string]any{"history": append(history, event)})
		}
		if own, found := attributes[event]; found {
			return send(ctx, db, topic, key, event, change, own)
		}
		return send(ctx, db, topic, key, event, change)
	}

	if os.Getenv("THREADS") == "" {
		for _, event := range events {
			must(sendEvent(event))
		}
		return
	}
	threadCount, err := strconv.Atoi(os.Getenv("THREADS"))
	must(err)
	queue := make(chan string)
	var threads sync.WaitGroup
	for range threadCount {
		threads.Go(func() {
			for event := range queue {
				if err := sendEvent(event); err != nil {
					log.Print(err)
					fmt.Println("failed", event)
				} else {
					fmt.Println("sent", event)
				}
			}
		})
	}
	for _, event := range events {
		queue <- event
	}
	close(queue)
	threads.Wait()
}
