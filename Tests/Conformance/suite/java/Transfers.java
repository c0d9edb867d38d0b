import org.apache.kafka.common.TopicPartition;

/**
 * Writes each number to two topics in one transaction, and aborts a copy of every third, until a key is pressed.
 * Usage: Transfers CLIENT_PROPERTIES PREFIX.
 */
public class Transfers extends ClientTest {
    Transfers(String[] arguments) throws Exception {
        super(arguments);
    }

    public static void main(String[] arguments) throws Exception {
        var test = new Transfers(arguments);
        test.test("transfers", test::transfer);
        test.exit();
    }

    private void transfer() throws Exception {
        try (var producer = transactionalProducer(prefix + "writer", 300_000)) {
            for (int number = 0; System.in.available() == 0; number++) {
                for (boolean commits : number % 3 == 1 ? new boolean[] {false, true} : new boolean[] {true}) {
                    producer.beginTransaction();
                    send(producer, new TopicPartition(prefix + "debits", 0), "" + number);
                    send(producer, new TopicPartition(prefix + "credits", 0), "" + number);
                    if (commits) producer.commitTransaction();
                    else producer.abortTransaction();
                }
                System.out.println("committed " + number);
            }
        }
    }
}
