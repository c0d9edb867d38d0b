import MartletClient
import Testing

@Suite(.sharedCluster) struct StreamsAdminTests {
    @Test func topicsAreCreatedChangedAndDeleted() async throws {
        try await StreamsClient.withNewTopic(partitions: 2, configs: ["retention.ms": "3600000"]) {
            client,
            topic in
            let admin = client.admin
            #expect(
                try await streamsError { try await admin.createTopic(topic) }.code == .alreadyExists
            )
            #expect(try await admin.listTopics().contains(topic))
            #expect(try await admin.describeTopic(topic).partitions.map(\.index) == [0, 1])
            #expect(try await admin.configs(ofTopic: topic)["retention.ms"]?.value == "3600000")
            try await admin.alterConfigs(
                ofTopic: topic,
                ["retention.ms": nil, "max.message.bytes": "5000"]
            )
            try await eventually("the new settings") {
                try await admin.configs(ofTopic: topic).filter(\.value.isSetOnTopic).mapValues(
                    \.value
                )
                    == ["max.message.bytes": "5000"]
            }
            let invalid = try await streamsError {
                try await admin.alterConfigs(ofTopic: topic, ["retention.ms": "x"])
            }
            #expect(invalid.code == .invalidArgument)
            try await admin.deleteTopic(topic)
            try await eventually("the deletion") { try await !admin.listTopics().contains(topic) }
            #expect(
                try await streamsError { _ = try await admin.describeTopic(topic) }.code
                    == .notFound
            )
        }
    }

    @Test func offsetsAreLookedUpAndRecordsDeleted() async throws {
        try await StreamsClient.withNewTopic(configs: ["retention.ms": "-1"]) { client, topic in
            try await client.withProducer { producer in
                for time: Int64 in [100, 200, 300] {
                    try await producer.enqueue(
                        ProducerRecord(topic: topic, value: "v", timestamp: time)
                    )
                }
            }
            let (admin, place) = (client.admin, TopicPartition(topic: topic, partition: 0))
            #expect(try await admin.offsets(.timestamp(150), of: topic) == [0: 1])
            #expect(try await admin.offsets(.timestamp(999), of: topic) == [0: 3])
            #expect(try await admin.deleteRecords(in: place, before: 2) == 2)
            #expect(try await admin.offsets(.earliest, of: topic) == [0: 2])
            #expect(try await admin.offsets(.lastStable, of: topic) == [0: 3])
        }
    }

    @Test func aGroupsOffsetsAreSetAndDeleted() async throws {
        try await StreamsClient.withNewTopic(partitions: 2) { client, topic in
            let (admin, group) = (client.admin, uniqueName())
            let places = [0, 1].map { TopicPartition(topic: topic, partition: $0) }
            try await admin.alterOffsets(ofGroup: group, to: [places[0]: 4, places[1]: 5])
            // A list omits the groups of a coordinator that is changing its leader.
            try await eventually("the group") { try await admin.listGroups().contains(group) }
            #expect(try await admin.describeGroup(group).state == "Empty")
            try await admin.deleteOffsets(ofGroup: group, in: [places[0]])
            #expect(
                try await admin.committedOffsets(ofGroup: group).mapValues(\.offset) == [
                    places[1]: 5
                ]
            )
            try await admin.deleteGroup(group)
            #expect(
                try await streamsError { _ = try await admin.describeGroup(group) }.code
                    == .notFound
            )
        }
    }
}
