import com.google.api.gax.core.NoCredentialsProvider;
import com.google.cloud.pubsub.v1.Publisher;
import com.google.protobuf.ByteString;
import com.google.pubsub.v1.PubsubMessage;
import com.google.pubsub.v1.TopicName;
import java.time.Duration;
import java.util.Map;

/** Requests each guarantee by setting message attributes. */
public final class Publish {
  public static void main(String[] args) throws Exception {
    var builder = Publisher.newBuilder(TopicName.of(System.getenv("GOOGLE_CLOUD_PROJECT"), "pipeline-in"));
    LocalStack.channel().ifPresent(channel ->
        builder.setChannelProvider(channel).setCredentialsProvider(NoCredentialsProvider.create()));
    var publisher = builder.build();
    try {
      publish(publisher, "paid", Map.of("dedupId", "payment-42"));
      publish(publisher, "paid", Map.of("dedupId", "payment-42"));
      publish(publisher, "shipped", Map.of("sequenceKey", "parcel-7", "sequence", "2"));
      publish(publisher, "packed", Map.of("sequenceKey", "parcel-7", "sequence", "1"));
      publish(publisher, "reminder", Map.of("dedupId", "reminder-42", "delay", Duration.ofSeconds(2).toString()));
    } finally {
      publisher.shutdown();
    }
  }

  private static void publish(Publisher publisher, String text, Map<String, String> attributes) throws Exception {
    var data = ByteString.copyFromUtf8(text);
    publisher.publish(PubsubMessage.newBuilder().setData(data).putAllAttributes(attributes).build()).get();
  }
}
