// Shared by the librdkafka producer and consumer.

#include <librdkafka/rdkafka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static void fail(const char *message) {
    fprintf(stderr, "%s\n", message);
    exit(1);
}

static void set(rd_kafka_conf_t *conf, const char *name, const char *value) {
    char error[256];
    if (rd_kafka_conf_set(conf, name, value, error, sizeof error) != RD_KAFKA_CONF_OK) fail(error);
}

// Applies arguments of the form NAME=VALUE, up to the null pointer that ends argv.
static void set_all(rd_kafka_conf_t *conf, char **arguments) {
    for (; *arguments; arguments++) {
        char *separator = strchr(*arguments, '=');
        if (!separator) fail("invalid setting: expected NAME=VALUE");
        *separator = 0;
        set(conf, *arguments, separator + 1);
    }
}

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}
