internal import MartletCheckers
internal import MartletEnvironment
internal import MartletKafkaWire
internal import MartletModel

/// Commits offsets of new groups, and deletes one of the offsets or the whole group.
///
/// What was deleted must stay deleted, and all other offsets must stay. A request without an answer
/// may take effect at any time, so its group is given up.
final class OffsetDeletionWorkload: SimulationComponent, SimulatedFeature {
    private static let topic = ByteSlice(SimulatedTopic.name)

    let context: SimulationContext
    private let kafka: KafkaClient

    /// What each group must have for partition 0, where -1 is no offset.
    private var expected: [(group: ByteSlice, offset: Int64)] = []
    private(set) var unfinishedWork: String? = "the offsets of some groups cannot be read"

    init(_ host: NodeHost, network: ClientNetwork) {
        context = host.context
        kafka = KafkaClient(network, name: "group administrator")
    }

    func start() {
        context.tasks.spawn { [self] in
            for number in Int64(1)... {
                guard isFaulty else { break }
                try await Runtime.sleep(for: .milliseconds(Runtime.random(in: 1...300)))
                let group = ByteSlice("idle \(number)")
                guard let offset = try await change(group, committing: number) else { continue }
                expected.append((group, offset))
            }
            for (group, offset) in expected { try await check(group, has: offset) }
            unfinishedWork = nil
        }
    }

    /// Returns the offset that is left, or nil if a request failed.
    private func change(_ group: ByteSlice, committing offset: Int64) async throws -> Int64? {
        let commit = OffsetCommitRequest(
            UInt64(offset),
            partition: 0,
            group: group,
            member: .empty,
            generation: -1
        )
        guard try await succeeds(commit, at: group) else { return nil }
        switch Runtime.random(in: 0..<3) {
        case 0:
            let topic = OffsetDeleteRequest.Topic(name: Self.topic, partitions: [.init(index: 0)])
            let request = OffsetDeleteRequest(groupID: group, topics: [topic])
            let answer = try await kafka.answer(
                to: .coordinator(CoordinatorKey(name: group), request)
            )
            guard case .coordinator(let response as OffsetDeleteResponse, .none) = answer else {
                return nil
            }
            return response.topics.first?.partitions.first?.errorCode == KafkaErrorCode.none
                ? -1 : nil
        case 1:
            return try await succeeds(DeleteGroupsRequest(groups: [group]), at: group) ? -1 : nil
        default: return offset
        }
    }

    private func succeeds(
        _ request: some CoordinatorRequest,
        at group: ByteSlice
    ) async throws -> Bool {
        let answer = try await kafka.answer(to: .coordinator(CoordinatorKey(name: group), request))
        guard case .coordinator(_, let error) = answer else { return false }
        return error == .none
    }

    private func check(_ group: ByteSlice, has offset: Int64) async throws {
        let fetch = OffsetFetchRequest(group: group, partitions: [0])
        let response = try await kafka.response(to: fetch, at: CoordinatorKey(name: group))
        let found = response?.topics.first?.partitions.first?.committedOffset
        guard found == offset else {
            let text = found.map { "\($0)" } ?? "no answer"
            throw Violation(.offsetDurability, "\(group.text) has \(text), not offset \(offset)")
        }
        if offset < 0 { mark(.offsetDeleted) }
    }
}
