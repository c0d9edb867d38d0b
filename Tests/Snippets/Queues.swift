import MartletClient

enum QueueSnippets {
    struct Upload: Codable {
        var path: String
    }

    static func resize(_ upload: Upload) async throws {}
    static func isReady(_ record: ConsumerRecord) async -> Bool { true }

    static func handler(client: StreamsClient) async throws {
        let configuration = ShareConsumerConfiguration(group: "thumbnails", topics: ["uploads"])
        try await client.withShareConsumer(configuration) { consumer in
            try await consumer.process(concurrency: 8) { delivery in
                guard let upload = try? delivery.record.decodeValue(using: Codec<Upload>.json)
                else {
                    return delivery.reject()
                }
                try await resize(upload)
            }
        }
    }

    static func sequence(
        client: StreamsClient,
        configuration: ShareConsumerConfiguration
    ) async throws {
        try await client.withShareConsumer(configuration) { consumer in
            for try await delivery in consumer.deliveries {
                if await isReady(delivery.record) { delivery.accept() } else { delivery.release() }
                try await consumer.commit()
            }
        }
    }

    static func administration(client: StreamsClient) async throws {
        try await client.admin.alterShareGroupConfigs(
            "thumbnails",
            to: ["errors.deadletterqueue.topic.name": "failed-uploads"]
        )
        let group = try await client.admin.describeShareGroup("thumbnails")
        for (partition, progress) in group.partitions { print(partition, progress.lag ?? 0) }
    }
}
