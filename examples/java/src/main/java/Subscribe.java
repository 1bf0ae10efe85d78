import com.google.api.gax.core.NoCredentialsProvider;
import com.google.cloud.pubsub.v1.MessageReceiver;
import com.google.cloud.pubsub.v1.Subscriber;
import com.google.pubsub.v1.ProjectSubscriptionName;

/** An ordinary subscriber of the function's output topic. */
public final class Subscribe {
  public static void main(String[] args) {
    MessageReceiver handle = (message, reply) -> {
      // Use the dedupId as the idempotency key for your side effects.
      System.out.println(message.getData().toStringUtf8() + " " + message.getAttributesOrThrow("dedupId"));
      reply.ack();
    };
    var subscription = args.length > 0 ? args[0] : "pipeline-out-sub";
    var name = ProjectSubscriptionName.of(System.getenv("GOOGLE_CLOUD_PROJECT"), subscription);
    var builder = Subscriber.newBuilder(name, handle);
    LocalStack.channel().ifPresent(channel ->
        builder.setChannelProvider(channel).setCredentialsProvider(NoCredentialsProvider.create()));
    builder.build().startAsync().awaitTerminated();
  }
}
