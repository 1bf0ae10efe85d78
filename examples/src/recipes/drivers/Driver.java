import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.cloud.firestore.Firestore;
import com.google.cloud.firestore.Transaction;
import com.google.cloud.pubsub.v1.Publisher;
import com.google.gson.Gson;
import com.google.gson.reflect.TypeToken;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** Calls the recipe as README.md describes. */
public record Driver(Firestore database, Publisher topic, String key) {
  private static final Map<String, Map<String, String>> ATTRIBUTES = new Gson().fromJson(
      System.getenv().getOrDefault("ATTRIBUTES", "{}"),
      new TypeToken<Map<String, Map<String, String>>>() {}.getType());

  public static void main(String[] args) throws Exception {
    var topic = PublishNumbered.createPublisher(args[0]);
    var events = List.of(args).subList(2, args.length);
    try (var database = PublishNumbered.openDatabase()) {
      var driver = new Driver(database, topic, args[1]);
      if (System.getenv("THREADS") == null) {
        for (var event : events) driver.send(event);
        return;
      }
      var pool = Executors.newFixedThreadPool(Integer.parseInt(System.getenv("THREADS")));
      for (var event : events) pool.execute(() -> driver.report(event));
      pool.shutdown();
      pool.awaitTermination(10, TimeUnit.MINUTES);
    } finally {
      topic.shutdown();
    }
  }

  private void send(String event) throws Exception {
    var parcel = database.collection(topic.getTopicName().getTopic()).document(key);
    Transaction.Function<byte[]> change = transaction -> {
      var history = new ArrayList<Object>();
      if (transaction.get(parcel).get().get("history") instanceof List<?> stored) history.addAll(stored);
      history.add(event);
      transaction.set(parcel, Map.of("history", history));
      return (event + "\u00ff").getBytes(ISO_8859_1);
    };
    if (ATTRIBUTES.containsKey(event)) PublishNumbered.send(database, topic, key, event, change, ATTRIBUTES.get(event));
    else PublishNumbered.send(database, topic, key, event, change);
  }

  private void report(String event) {
    try {
      send(event);
      System.out.println("sent " + event);
    } catch (Exception error) {
      System.err.println(error);
      System.out.println("failed " + event);
    }
  }
}
