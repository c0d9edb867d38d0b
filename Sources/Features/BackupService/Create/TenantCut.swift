internal import FoundationEssentials
internal import MartletBackup
internal import MartletBytes
internal import MartletClientCore
internal import MartletController
internal import MartletCoordinatorService
internal import MartletEnvironment
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResilience

/// A tenant's topics, end offsets and group offsets, read while none of its commits took effect.
///
/// So each transaction has either all its markers before the ends and its offsets in `groups`, or none.
struct TenantCut: Sendable {
    let image: MetadataImage
    let ends: [TopicPartition: Int64]
    let groups: [BackupCatalog.Group]
    let shareGroups: [BackupCatalog.Group]

    /// Reads a cut, and pauses the tenant's commits for at most `pauseSeconds`.
    struct Reader: Sendable {
        private typealias Stamps = [GroupID: (leader: NodeID, stamp: CommitStamp)]
        private typealias Groups = ([BackupCatalog.Group], [BackupCatalog.Group])

        private static let parallelGroups = 32

        /// The requests that a slow coordinator gets even after the pause is over.
        private static let holdTriesMin = 3

        let cluster: ClusterAccess
        let kafka: any KafkaCluster
        let tenant: TenantRecord
        let coordinators: [GroupID]
        let pauseSeconds: UInt8
        let omissions: Omissions
        private let token = Runtime.random(in: 0...UInt64.max)

        init(
            _ cluster: ClusterAccess,
            _ kafka: any KafkaCluster,
            of tenant: TenantRecord,
            coordinators: [GroupID],
            pauseSeconds: UInt8,
            omissions: Omissions
        ) {
            self.cluster = cluster
            self.kafka = kafka
            self.tenant = tenant
            self.coordinators = coordinators
            self.pauseSeconds = pauseSeconds
            self.omissions = omissions
        }

        /// Throws `Interference` if a commit or an election got in the way.
        func read() async throws -> TenantCut {
            let found: (cut: TenantCut, stamps: Stamps)
            do {
                found = try await readWhileHeld()
            } catch {
                _ = await cluster.perform(.release, token: token, at: coordinators)
                throw error
            }
            let released = await cluster.perform(.release, token: token, at: coordinators)
            guard released.count == coordinators.count else {
                throw Interference("a coordinator did not confirm the cut in time")
            }
            guard released.mapValues(\.stamp) == found.stamps.mapValues(\.stamp) else {
                throw Interference("a transaction committed, or a coordinator changed its leader")
            }
            return found.cut
        }

        /// Reads the groups that can be read, and then the ends; a transaction may be split by them.
        func readWithoutHold() async throws -> TenantCut {
            let image = try await cluster.metadata()
            let brokers = try await kafka.metadata(of: []).brokers.map(\.nodeID)
            let found = try await brokers.concurrentMap(limit: Self.parallelGroups) {
                (broker) -> Groups in
                async let shared = try? shareGroups(at: broker, in: image)
                let (consumers, shares) = await (try? groups(at: broker), shared)
                return (consumers ?? [], shares ?? [])
            }
            return try await readEnds(in: image, after: found)
        }

        /// A commit that was under way when the hold began changes a stamp, and the read is repeated.
        private func readWhileHeld() async throws -> (cut: TenantCut, stamps: Stamps) {
            let deadline = Runtime.now + .seconds(Int(pauseSeconds))
            var stamps = try await hold(until: deadline)
            repeat {
                let cut = try await read(at: Set(stamps.values.map(\.leader)))
                let after = try await hold(until: deadline)
                if after.mapValues(\.stamp) == stamps.mapValues(\.stamp) { return (cut, stamps) }
                stamps = after
            } while Runtime.now < deadline
            throw Interference("transactions committed while the offsets were read")
        }

        /// Gets every coordinator's stamp; one that answers late does not void those of the others.
        private func hold(until deadline: Runtime.Instant) async throws -> Stamps {
            var (stamps, tries) = (Stamps(), 0)
            return try await Retry.run(
                backoff: .exponential(initial: .milliseconds(5), maximum: .milliseconds(100)),
                while: { (_: any Error) in tries < Self.holdTriesMin || Runtime.now < deadline }
            ) {
                tries += 1
                let missing = coordinators.filter { stamps[$0] == nil }
                let step = CommitBarrier.Step.hold(tenant.id, seconds: pauseSeconds)
                stamps.merge(await cluster.perform(step, token: token, at: missing)) { $1 }
                if stamps.count == coordinators.count { return stamps }
                throw Interference(
                    "a coordinator is unavailable, or its commits did not complete in time"
                )
            }
        }

        /// Group offsets come first, so that those committed outside transactions are within the ends too.
        private func read(at leaders: Set<NodeID>) async throws -> TenantCut {
            let image = try await cluster.metadata()
            _ = try await kafka.metadata(of: [])
            let brokers: [Int32] = leaders.sorted().map { image.node($0)?.broker.number ?? -1 }
            let found = try await brokers.concurrentMap(limit: Self.parallelGroups) { broker in
                async let shared = shareGroups(at: broker, in: image)
                let (consumers, shares) = try await (self.groups(at: broker), shared)
                return (consumers, shares)
            }
            return try await readEnds(in: image, after: found)
        }

        private func readEnds(
            in image: MetadataImage,
            after found: [Groups]
        ) async throws -> TenantCut {
            let (groups, shareGroups) = (found.flatMap(\.0), found.flatMap(\.1))
            let topics = omissions.remainingTopics(of: tenant, in: image)
            let (ends, offline) = try await kafka.partitions.offsets(of: .end, in: topics)
            if let cause = offline.values.min() { throw Interference(cause) }
            return TenantCut(image: image, ends: ends, groups: groups, shareGroups: shareGroups)
        }

        private func shareGroups(
            at broker: Int32,
            in image: MetadataImage
        ) async throws -> [BackupCatalog.Group] {
            let topics = omissions.remainingTopics(of: tenant, in: image)
            let names = Set(topics.map { TenantName.localName(of: $0.name) })
            return try await ShareProgress(kafka: kafka, topics: names).read(at: broker)
        }

        private func groups(at broker: Int32) async throws -> [BackupCatalog.Group] {
            try await kafka.groups.ids(at: broker).concurrentMap(limit: Self.parallelGroups) {
                [kafka] id in
                let offsets = try await kafka.groups.offsets(ofGroup: id, at: broker).flatMap {
                    topic in
                    topic.partitions.filter { $0.committedOffset >= 0 }.map {
                        BackupCatalog.GroupOffset(
                            topic: topic.name.text,
                            partition: $0.index,
                            offset: $0.committedOffset,
                            metadata: Data($0.metadata?.array ?? [])
                        )
                    }
                }
                return BackupCatalog.Group(id: Data(id.array), offsets: offsets)
            }
        }
    }
}

/// A change in the cluster that spoils one attempt at a cut.
struct Interference: Error {
    let cause: String

    init(_ cause: String) { self.cause = cause }
}

extension KafkaPartitions {
    /// The offsets in these topics, and what is wrong with each that lacks one, by its first group.
    func offsets(
        of query: OffsetQuery,
        in topics: [TopicRecord]
    ) async throws -> (found: [TopicPartition: Int64], offline: [GroupID: String]) {
        let names = Set(topics.map { TenantName.localName(of: $0.name) })
        let described = try await cluster.metadata(of: nil).topics.filter {
            names.contains($0.name?.text ?? "")
        }
        let found = await availableOffsets(of: query, in: described)
        var offline: [GroupID: String] = [:]
        for topic in topics {
            let name = TenantName.localName(of: topic.name)
            let indexes = 0..<Int32(topic.partitions.count)
            if let index = indexes.first(where: { found[TopicPartition(name, $0)] == nil }) {
                offline[topic.firstGroup] =
                    "partition \(index) of topic \(topic.name) has no leader"
            }
        }
        return (found, offline)
    }
}
