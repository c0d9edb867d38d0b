internal import MartletBytes
internal import MartletController
internal import MartletCoordinatorService
internal import MartletCoordinators
internal import MartletDiagnosticReports
internal import MartletDoctor
internal import MartletGroups
internal import MartletJSON
internal import MartletModel

/// What the mirrors that copy topics into this cluster last said about them.
///
/// A mirror is another process. It keeps committing each partition's status as offset metadata, so the
/// shard that leads that consumer group's coordinator reports on it.
struct MirrorInspection: Sendable {
    /// The fields of a mirror's `PartitionStatus` that tell its health.
    private struct Status: Decodable {
        /// When the mirror last reached the source, in milliseconds since 1970.
        var time: Int64
        var problem: String?
    }

    private static let statusGroup: ByteSlice = "martlet-mirror-status"
    private static let silenceMillisecondsMax = 60_000.0

    private var copies: [(topic: TopicRecord, statuses: OffsetTable?)] = []

    init(_ shard: Shard, _ image: MetadataImage) {
        let coordinators = image.coordinators
        for topic in image.topics where topic.importer == .mirror {
            guard !coordinators.isEmpty else {
                if shard.id == .home { copies.append((topic, nil)) }
                continue
            }
            guard let id = image.tenancy.owner(of: topic.name)?.id.qualify(id: Self.statusGroup)
            else { continue }
            let position = CoordinatorService.position(of: id, among: coordinators.count)
            let group = coordinators[position].group
            guard shard.servingTerm(group) != nil else { continue }
            copies.append((topic, shard.coordinator(group)?.group(id)?.offsets))
        }
    }

    func conditions(atMs now: Int64) -> [Condition] {
        copies.compactMap { topic, statuses in
            guard let problem = Self.problem(of: topic, statuses, now) else { return nil }
            return Condition(
                .mirrors,
                .warning,
                "the copy of topic \(TenantName.localName(of: topic.name)) is stalled: \(problem)",
                fix: "start its mirror or read its log, or promote or delete the copy; "
                    + "see docs/operations/mirroring.md"
            ).about(stored: topic.name)
        }
    }

    private static func problem(
        of topic: TopicRecord,
        _ table: OffsetTable?,
        _ now: Int64
    ) -> String? {
        let name = ByteSlice(topic.name)
        for index in topic.partitions.indices {
            guard let stored = table?.offset(of: .init(topic: name, partition: Int32(index))),
                let status = try? BoundedDecoder().decode(Status.self, from: stored.metadata.array)
            else { return "no mirror has reported on it" }
            if let problem = status.problem { return problem }
            let silence = Double(now) - Double(status.time)
            guard silence > silenceMillisecondsMax else { continue }
            return "no mirror has reached its source for \(Format.duration(milliseconds: silence))"
        }
        return nil
    }
}
