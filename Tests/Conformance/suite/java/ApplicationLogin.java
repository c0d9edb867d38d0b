import java.util.*;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.common.errors.TopicAuthorizationException;

/** Uses the properties that `martlet user create --prefix` printed. Usage: ApplicationLogin PROPERTIES PREFIX */
public class ApplicationLogin extends ClientTest {
    ApplicationLogin(String[] arguments) throws Exception {
        super(arguments);
    }

    public static void main(String[] arguments) throws Exception {
        var calls = new ApplicationLogin(arguments);
        calls.test("topics", () -> {
            calls.admin.createTopics(List.of(new NewTopic(calls.prefix + "java", 1, (short) 1))).all().get();
            var outside = List.of(new NewTopic("other", 1, (short) 1));
            fails(TopicAuthorizationException.class, calls.admin.createTopics(outside).all());
        });
        calls.exit();
    }
}
