// Publishes attribute values as Go prints them. The argument is the current Unix time, a whole hour.
//
// Each message's data is the number of milliseconds after which it is due, or "never", and then a unique label.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"strconv"
	"time"

	"cloud.google.com/go/pubsub/v2"
)

type values map[string]any

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	client := must(pubsub.NewClient(ctx, os.Getenv("GOOGLE_CLOUD_PROJECT")))
	defer client.Close()
	publisher := client.Publisher("pipeline-in")
	defer publisher.Stop()

	count := 0
	publish := func(dueMs any, fields values) {
		attributes := map[string]string{}
		for name, value := range fields {
			attributes[name] = fmt.Sprint(value)
		}
		count++
		text := fmt.Sprintf("%v #%d %v", dueMs, count, attributes)
		must(publisher.Publish(ctx, &pubsub.Message{Data: []byte(text), Attributes: attributes}).Get(ctx))
		fmt.Println(text)
	}

	for delay, dueMs := range map[time.Duration]int64{
		0:                         0,
		-90 * time.Second:         0,
		time.Nanosecond:           1,
		50 * time.Microsecond:     1,
		time.Millisecond:          1,
		90_500 * time.Millisecond: 90_500,
		5 * time.Minute:           300_000,
		120 * 24 * time.Hour:      10_368_000_000,
	} {
		publish(dueMs, values{"delay": delay})
		publish(dueMs, values{"delay": delay.Seconds()})
	}

	// A time that derives from time.Now prints its monotonic clock too.
	now := time.Now()
	now = now.Add(time.Unix(must(strconv.ParseInt(os.Args[1], 10, 64)), 0).Sub(now))
	due := now.Add(90_500 * time.Millisecond)
	for _, value := range []any{
		due, due.UTC(), due.Format(time.RFC3339Nano), due.UnixMilli(), due.UnixMicro(), due.UnixNano(),
		due.In(must(time.LoadLocation("Asia/Kathmandu"))), due.In(time.FixedZone("", -12_600)),
	} {
		publish(90_500, values{"deliverAt": value})
	}
	due = now.Add(5 * time.Minute)
	for _, value := range []any{
		due, due.Unix(), float64(due.Unix()), due.Format(time.RFC3339), due.Format(time.RFC1123Z),
		due.UTC().Format(http.TimeFormat),
	} {
		publish(300_000, values{"deliverAt": value})
	}
	publish("never", values{"deliverAt": due.Format(time.DateTime)})

	publish("never", values{"scheduleKey": "canceled", "delay": 300})
	publish("never", values{"scheduleKey": "canceled", "cancel": true})
	publish(300_000, values{"scheduleKey": "kept", "delay": 300, "cancel": false})
	publish(3_600_000, values{"scheduleKey": "macro", "scheduleCron": "@hourly"})
	publish(300_000, values{"scheduleKey": "prefix", "scheduleCron": "TZ=Asia/Kolkata 35 * * * *"})

	for _, sequence := range []any{fmt.Sprintf("%e", 4.0), fmt.Sprintf("%f", 3.0), 2, fmt.Sprintf("%020d", 1)} {
		publish(0, values{"sequenceKey": "stream", "sequence": sequence})
	}
}
