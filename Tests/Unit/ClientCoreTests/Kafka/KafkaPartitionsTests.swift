import MartletCompression
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletClientCore

struct KafkaPartitionsTests {
    /// A broker with one topic of one record, which goes by its ID from Fetch version 13 on.
    private struct Broker: KafkaCluster {
        let id: KafkaUUID
        var fetchVersionMax: Int = 17
        let timeoutMilliseconds: Int32 = 1_000
        let leaders = PartitionLeaders()

        var topic: MetadataResponse.Topic {
            MetadataResponse.Topic(name: "t", topicID: id, partitions: [.init(leaderID: 1)])
        }

        func call<Request: KafkaMessage, Response: KafkaMessage>(
            _ request: Request,
            at node: Int32?,
            versionLimit: Int16?
        ) throws(KafkaClientError) -> Response {
            var response: any KafkaMessage = MetadataResponse(topics: [topic])
            if let fetch = request as? FetchRequest {
                let version = min(
                    Int(versionLimit ?? Request.api.preferredVersion),
                    fetchVersionMax
                )
                let wanted = fetch.topics[0]
                var builder = BatchBuilder()
                builder.add(key: nil, value: "one", timestamp: 5)
                var answer = FetchResponse.Partition(records: RecordsPayload(builder.batch))
                if version >= 13 ? wanted.topicID != id : wanted.name != "t" {
                    answer = FetchResponse.Partition(errorCode: .unknownTopicID)
                }
                response = FetchResponse(topics: [.init(partitions: [answer])])
            }
            guard let response = response as? Response else { throw .connectionLost }
            return response
        }

        func send<Request: KafkaMessage, Response: KafkaMessage>(
            _ request: Request,
            at node: Int32,
            versionLimit: Int16?
        ) throws(KafkaClientError) -> PendingResponse<Response> { throw .connectionLost }

        func switchDefaultBroker() {}

        func browse(_ topic: MetadataResponse.Topic) async throws -> Int? {
            try await partitions.fetchAvailable(from: [0: 0], in: topic, codecs: .system)[0]?
                .records.count
        }

        func fetch(_ id: KafkaUUID) async throws -> FetchResponse.Partition? {
            try await partitions.fetchBatches(
                of: MartletClientCore.TopicPartition("t", 0),
                topicID: id,
                from: 0,
                committedOnly: true,
                bytesMax: 1
            )
        }
    }

    private static let first = KafkaUUID(high: 1, low: 1)

    @Test func aRecreatedTopicDoesNotAnswerForItsPredecessor() async throws {
        let (former, broker) = (Broker(id: Self.first), Broker(id: KafkaUUID(high: 2, low: 2)))
        #expect(try await broker.browse(former.topic) == nil)
        let error = await #expect(throws: KafkaClientError.self) {
            try await broker.fetch(former.id)
        }
        #expect(error?.code == .unknownTopicOrPartition)
    }

    @Test(arguments: [(first, 17), (first, 12), (.zero, 17), (.zero, 11)])
    func aTopicIsReadWithOrWithoutIDs(id: KafkaUUID, fetchVersionMax: Int) async throws {
        let broker = Broker(id: id, fetchVersionMax: fetchVersionMax)
        #expect(try await broker.browse(broker.topic) == 1)
        #expect(try await broker.fetch(id)?.records?.joined.isEmpty == false)
    }
}
