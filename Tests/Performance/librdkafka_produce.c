// The peer of `SDKBenchmark produce`: the same arguments, records and guarantees, with librdkafka.
//
// Usage: librdkafka_produce BROKERS TOPIC COUNT SIZE COMPRESSION KEYED [NAME=VALUE…]
// COUNT is a number of records, or a duration such as 10s.

#include <stdint.h>

#include "librdkafka_common.h"

enum { POOL_SIZE = 4096 };

static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *message, void *unused) {
    (void)client;
    (void)unused;
    if (message->err) fail(rd_kafka_err2str(message->err));
}

static void enqueue(rd_kafka_t *client, rd_kafka_topic_t *topic, const char *key, char *value, size_t size) {
    size_t key_size = key ? strlen(key) : 0;
    while (rd_kafka_produce(topic, RD_KAFKA_PARTITION_UA, RD_KAFKA_MSG_F_COPY, value, size, key, key_size, NULL)) {
        rd_kafka_resp_err_t error = rd_kafka_last_error();
        if (error != RD_KAFKA_RESP_ERR__QUEUE_FULL) fail(rd_kafka_err2str(error));
        rd_kafka_poll(client, 1);
    }
}

int main(int argc, char **argv) {
    if (argc < 7) fail("usage: librdkafka_produce BROKERS TOPIC COUNT SIZE COMPRESSION KEYED [NAME=VALUE…]");
    long limit = atol(argv[3]), records = 0;
    int is_timed = strchr(argv[3], 's') != NULL;
    size_t size = (size_t)atol(argv[4]);
    int is_keyed = atoi(argv[6]);

    char *values = malloc(POOL_SIZE * size + 1);
    if (!values) fail("out of memory");
    uint32_t seed = 1;
    for (size_t index = 0; index < POOL_SIZE * size; index++) {
        seed = seed * 1664525 + 1013904223;
        values[index] = (char)(97 + (seed >> 28));
    }
    static char keys[POOL_SIZE][16];
    for (int index = 0; index < POOL_SIZE; index++) snprintf(keys[index], sizeof keys[index], "key-%d", index);

    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    set(conf, "bootstrap.servers", argv[1]);
    set(conf, "compression.type", argv[5]);
    set(conf, "enable.idempotence", "true");
    set(conf, "partitioner", "murmur2_random");
    set(conf, "delivery.report.only.error", "true");
    // The SDK's buffer is limited by bytes alone.
    set(conf, "queue.buffering.max.kbytes", "32768");
    set(conf, "queue.buffering.max.messages", "10000000");
    set_all(conf, argv + 7);
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    char error[256];
    rd_kafka_t *client = rd_kafka_new(RD_KAFKA_PRODUCER, conf, error, sizeof error);
    if (!client) fail(error);
    rd_kafka_topic_t *topic = rd_kafka_topic_new(client, argv[2], NULL);

    // Connecting and getting a producer ID are not measured.
    enqueue(client, topic, NULL, values, size);
    if (rd_kafka_flush(client, 60000)) fail("the first record was not delivered");
    double start = now();
    for (; is_timed ? now() - start < limit : records < limit; records++) {
        size_t index = (size_t)records % POOL_SIZE;
        enqueue(client, topic, is_keyed ? keys[index] : NULL, values + index * size, size);
    }
    if (rd_kafka_flush(client, 120000)) fail("not all records were delivered");
    printf("{\"records\": %ld, \"seconds\": %f}\n", records, now() - start);
    return 0;
}
