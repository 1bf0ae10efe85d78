import com.google.api.gax.core.NoCredentialsProvider;
import com.google.cloud.pubsub.v1.Publisher;
import com.google.protobuf.ByteString;
import com.google.pubsub.v1.PubsubMessage;
import com.google.pubsub.v1.TopicName;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/** Requests each guarantee by setting message attributes. */
public final class Publish {
  public static void main(String[] args) throws Exception {
    var orders = createPublisher(args.length > 0 ? args[0] : "pipeline-in");
    var reminders = createPublisher(args.length > 1 ? args[1] : "pipeline-in");
    var parcels = createPublisher(args.length > 2 ? args[2] : "pipeline-in");
    try {
      publish(orders, "paid", Map.of("dedupId", "payment-42"));
      publish(orders, "paid", Map.of("dedupId", "payment-42"));
      publish(parcels, "shipped", Map.of("sequenceKey", "parcel-7", "sequence", "2"));
      publish(parcels, "packed", Map.of("sequenceKey", "parcel-7", "sequence", "1"));
      publish(reminders, "reminder", Map.of("dedupId", "reminder-42", "delay", Duration.ofSeconds(2).toString()));
    } finally {
      List.of(orders, reminders, parcels).forEach(Publisher::shutdown);
    }
  }

  private static Publisher createPublisher(String topic) throws Exception {
    var builder = Publisher.newBuilder(TopicName.of(System.getenv("GOOGLE_CLOUD_PROJECT"), topic));
    LocalStack.channel().ifPresent(channel ->
        builder.setChannelProvider(channel).setCredentialsProvider(NoCredentialsProvider.create()));
    return builder.build();
  }

  private static void publish(Publisher publisher, String text, Map<String, String> attributes) throws Exception {
    var data = ByteString.copyFromUtf8(text);
    publisher.publish(PubsubMessage.newBuilder().setData(data).putAllAttributes(attributes).build()).get();
  }
}
