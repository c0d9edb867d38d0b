// The peer of `SDKBenchmark consume`: the same arguments and checks, with librdkafka.
//
// Usage: librdkafka_consume BROKERS TOPIC COUNT [--stall-seconds SECONDS] [NAME=VALUE…]

#include <unistd.h>

#include "librdkafka_common.h"

static void assign_all(rd_kafka_t *client, const char *name) {
    const struct rd_kafka_metadata *metadata;
    if (rd_kafka_metadata(client, 0, rd_kafka_topic_new(client, name, NULL), &metadata, 30000)) fail("no metadata");
    rd_kafka_topic_partition_list_t *partitions = rd_kafka_topic_partition_list_new(1);
    for (int index = 0; index < metadata->topics[0].partition_cnt; index++) {
        rd_kafka_topic_partition_list_add(partitions, name, index)->offset = RD_KAFKA_OFFSET_BEGINNING;
    }
    if (rd_kafka_assign(client, partitions)) fail("cannot assign the partitions");
}

int main(int argc, char **argv) {
    if (argc < 4) fail("usage: librdkafka_consume BROKERS TOPIC COUNT [--stall-seconds SECONDS] [NAME=VALUE…]");
    long count = atol(argv[3]);
    int has_stall = argc >= 6 && !strcmp(argv[4], "--stall-seconds");
    unsigned stall = has_stall ? (unsigned)atoi(argv[5]) : 0;

    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    set(conf, "bootstrap.servers", argv[1]);
    set(conf, "group.id", "benchmark");
    set(conf, "enable.auto.commit", "false");
    set(conf, "check.crcs", "true");
    if (!stall) {
        // A full queue pauses fetching for up to a second, which would flatter the SDK.
        set(conf, "queued.min.messages", "10000000");
        set(conf, "queued.max.messages.kbytes", "1048576");
    }
    set_all(conf, argv + (has_stall ? 6 : 4));
    char error[256];
    rd_kafka_t *client = rd_kafka_new(RD_KAFKA_CONSUMER, conf, error, sizeof error);
    if (!client) fail(error);
    assign_all(client, argv[2]);

    double start = 0;
    size_t bytes = 0;
    for (long records = 0; records < count; records++) {
        rd_kafka_message_t *message = rd_kafka_consumer_poll(client, 60000);
        if (!message) fail("no record arrived");
        if (message->err) fail(rd_kafka_message_errstr(message));
        if (records == 0) {
            start = now();
            sleep(stall);
        }
        bytes += message->len;
        rd_kafka_message_destroy(message);
    }
    printf("{\"records\": %ld, \"bytes\": %zu, \"seconds\": %f}\n", count, bytes, now() - start);
    return 0;
}
