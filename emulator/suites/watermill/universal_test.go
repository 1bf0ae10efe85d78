// Runs watermill's universal Pub/Sub tests through an adapter over Google's Go client.
package watermill

import (
	"context"
	"maps"
	"os"
	"sync"
	"testing"

	"cloud.google.com/go/pubsub/v2"
	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/pubsub/tests"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const uuidAttribute = "watermillUuid"

func TestUniversal(t *testing.T) {
	inGroup := func(t *testing.T, group string) (message.Publisher, message.Subscriber) {
		return connect(t, group), connect(t, group)
	}
	alone := func(t *testing.T) (message.Publisher, message.Subscriber) { return inGroup(t, "default") }
	tests.TestPubSub(t, tests.Features{ConsumerGroups: true, Persistent: true}, alone, inGroup)
}

// An adapter is a publisher or a subscriber. Each consumer group has one subscription to a topic.
type adapter struct {
	t         *testing.T
	client    *pubsub.Client
	group     string
	open      context.Context
	stop      context.CancelFunc
	receivers sync.WaitGroup
}

func connect(t *testing.T, group string) *adapter {
	client, err := pubsub.NewClient(context.Background(), os.Getenv("GCLOUD_PROJECT"))
	if err != nil {
		t.Fatal(err)
	}
	open, stop := context.WithCancel(context.Background())
	a := &adapter{t: t, client: client, group: group, open: open, stop: stop}
	t.Cleanup(func() {
		a.Close()
		client.Close()
	})
	return a
}

func (a *adapter) Publish(topic string, messages ...*message.Message) error {
	request := &pubsubpb.PublishRequest{Topic: a.topicName(topic)}
	for _, each := range messages {
		attributes := map[string]string{uuidAttribute: each.UUID}
		maps.Copy(attributes, each.Metadata)
		request.Messages = append(request.Messages, &pubsubpb.PubsubMessage{Data: each.Payload, Attributes: attributes})
	}
	_, err := a.client.TopicAdminClient.Publish(a.open, request)
	return err
}

func (a *adapter) SubscribeInitialize(topic string) error {
	_, err := a.client.TopicAdminClient.CreateTopic(a.open, &pubsubpb.Topic{Name: a.topicName(topic)})
	if unlessExists(err) != nil {
		return err
	}
	subscription := &pubsubpb.Subscription{Name: a.subscriptionName(topic), Topic: a.topicName(topic)}
	_, err = a.client.SubscriptionAdminClient.CreateSubscription(a.open, subscription)
	return unlessExists(err)
}

func (a *adapter) Subscribe(ctx context.Context, topic string) (<-chan *message.Message, error) {
	if err := a.SubscribeInitialize(topic); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(a.open, cancel)
	output := make(chan *message.Message)
	a.receivers.Go(func() {
		defer close(output)
		err := a.client.Subscriber(a.subscriptionName(topic)).Receive(ctx, func(_ context.Context, received *pubsub.Message) {
			if deliver(ctx, received, output) {
				received.Ack()
			} else {
				received.Nack()
			}
		})
		if err != nil && ctx.Err() == nil {
			a.t.Error(err)
		}
	})
	return output, nil
}

func (a *adapter) Close() error {
	a.stop()
	a.receivers.Wait()
	return nil
}

// deliver reports whether the test acknowledged the message before the subscriber closed.
func deliver(ctx context.Context, received *pubsub.Message, output chan<- *message.Message) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	delivered := message.NewMessage(received.Attributes[uuidAttribute], received.Data)
	maps.Copy(delivered.Metadata, received.Attributes)
	delete(delivered.Metadata, uuidAttribute)
	delivered.SetContext(ctx)
	select {
	case output <- delivered:
	case <-ctx.Done():
	}
	select {
	case <-delivered.Acked():
	case <-delivered.Nacked():
	case <-ctx.Done():
	}
	// Nack returns false for a message that is acknowledged already.
	return !delivered.Nack()
}

func (a *adapter) topicName(topic string) string {
	return "projects/" + a.client.Project() + "/topics/" + topic
}

func (a *adapter) subscriptionName(topic string) string {
	return "projects/" + a.client.Project() + "/subscriptions/" + topic + "-" + a.group
}

func unlessExists(err error) error {
	if status.Code(err) == codes.AlreadyExists {
		return nil
	}
	return err
}
