// The peer of `SDKBenchmark produce`: the same arguments, records and guarantees, with librdkafka.
//
// Usage: librdkafka_produce BROKERS TOPIC COUNT SIZE COMPRESSION KEYED

#include <librdkafka/rdkafka.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { POOL_SIZE = 4096 };

static void fail(const char *message) {
    fprintf(stderr, "%s\n", message);
    exit(1);
}

static void set(rd_kafka_conf_t *conf, const char *name, const char *value) {
    char error[256];
    if (rd_kafka_conf_set(conf, name, value, error, sizeof error) != RD_KAFKA_CONF_OK) fail(error);
}

static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *message, void *unused) {
    (void)client;
    (void)unused;
    if (message->err) fail(rd_kafka_err2str(message->err));
}

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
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
    if (argc != 7) fail("usage: librdkafka_produce BROKERS TOPIC COUNT SIZE COMPRESSION KEYED");
    long count = atol(argv[3]);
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
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    char error[256];
    rd_kafka_t *client = rd_kafka_new(RD_KAFKA_PRODUCER, conf, error, sizeof error);
    if (!client) fail(error);
    rd_kafka_topic_t *topic = rd_kafka_topic_new(client, argv[2], NULL);

    // Connecting and getting a producer ID are not measured.
    enqueue(client, topic, NULL, values, size);
    if (rd_kafka_flush(client, 60000)) fail("the first record was not delivered");
    double start = now();
    for (long number = 0; number < count; number++) {
        size_t index = (size_t)number % POOL_SIZE;
        enqueue(client, topic, is_keyed ? keys[index] : NULL, values + index * size, size);
    }
    if (rd_kafka_flush(client, 120000)) fail("not all records were delivered");
    printf("{\"seconds\": %f}\n", now() - start);
    return 0;
}
