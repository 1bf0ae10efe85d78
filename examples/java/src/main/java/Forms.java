import com.google.api.gax.core.NoCredentialsProvider;
import com.google.cloud.pubsub.v1.Publisher;
import com.google.protobuf.ByteString;
import com.google.pubsub.v1.PubsubMessage;
import com.google.pubsub.v1.TopicName;
import java.time.Duration;
import java.time.Instant;
import java.time.Period;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.Date;
import java.util.List;
import java.util.Map;
import java.util.TimeZone;

/**
 * Publishes attribute values as Java prints them. The argument is the current Unix time, a whole hour.
 *
 * <p>Each message's data is the number of milliseconds after which it is due, or "never", and then a unique label.
 */
public final class Forms {
  private static Publisher publisher;
  private static int count;

  public static void main(String[] args) throws Exception {
    var builder = Publisher.newBuilder(TopicName.of(System.getenv("GOOGLE_CLOUD_PROJECT"), "pipeline-in"));
    LocalStack.channel().ifPresent(channel ->
        builder.setChannelProvider(channel).setCredentialsProvider(NoCredentialsProvider.create()));
    publisher = builder.build();
    try {
      publishDurations();
      publishTimes(Instant.ofEpochSecond(Long.parseLong(args[0])));
      publish("never", Map.of("scheduleKey", "canceled", "delay", 300));
      publish("never", Map.of("scheduleKey", "canceled", "cancel", true));
      publish(300_000, Map.of("scheduleKey", "kept", "delay", 300, "cancel", false));
      publish(3_600_000, Map.of("scheduleKey", "macro", "scheduleCron", "@hourly"));
      publish(300_000, Map.of("scheduleKey", "prefix", "scheduleCron", "TZ=Asia/Kolkata 35 * * * *"));
      for (Object sequence : List.of(String.format("%e", 4.0), 3.0, 2L, String.format("%03d", 1))) {
        publish(0, Map.of("sequenceKey", "stream", "sequence", sequence));
      }
    } finally {
      publisher.shutdown();
    }
  }

  private static void publishDurations() throws Exception {
    for (long ms : new long[] {0, -500, -90_500, 1, 90_500, 300_000, 10_368_000_000L}) {
      publish(Math.max(ms, 0), Map.of("delay", Duration.ofMillis(ms)));
      publish(Math.max(ms, 0), Map.of("delay", ms / 1000.0));
    }
    publish(1, Map.of("delay", Duration.ofNanos(1)));
    publish(86_400_000, Map.of("delay", Period.ofDays(1)));
    publish("never", Map.of("delay", Period.ofMonths(1)));
  }

  private static void publishTimes(Instant now) throws Exception {
    for (long ms : new long[] {90_500, 300_000}) {
      var due = now.plusMillis(ms);
      var zoned = due.atZone(ZoneId.of("America/Port-au-Prince"));
      for (Object value : List.of(due, zoned, zoned.toOffsetDateTime(), due.atZone(ZoneId.of("UTC")),
          due.toEpochMilli(), due.toEpochMilli() / 1000.0)) {
        publish(ms, Map.of("deliverAt", value));
      }
    }
    var due = now.plusSeconds(300);
    var zoned = due.atZone(ZoneId.systemDefault());
    publish(300_000, Map.of("deliverAt", DateTimeFormatter.RFC_1123_DATE_TIME.format(zoned)));
    publish("never", Map.of("deliverAt", zoned.toLocalDateTime()));
    // Date prints the abbreviation of the default zone, and IST is ambiguous.
    for (var zone : Map.of("UTC", "300000", "GMT+05:30", "300000", "Asia/Kolkata", "never").entrySet()) {
      TimeZone.setDefault(TimeZone.getTimeZone(zone.getKey()));
      publish(zone.getValue(), Map.of("deliverAt", Date.from(due)));
    }
  }

  private static void publish(Object dueMs, Map<String, Object> values) throws Exception {
    var text = dueMs + " #" + count++ + " " + values;
    var message = PubsubMessage.newBuilder().setData(ByteString.copyFromUtf8(text));
    values.forEach((name, value) -> message.putAttributes(name, value.toString()));
    publisher.publish(message.build()).get();
    System.out.println(text);
  }
}
