internal import MartletClientCore
internal import MartletModel

/// The source's group offsets as a report read them, by which a promotion finds later commits.
struct GroupBaseline: Sendable {
    var positions: GroupOffsetCopier.Positions = [:]
    var offsets: [ByteSlice: GroupOffsetCopier.Offsets] = [:]

    /// The groups that have since committed offsets on the source which the target lacks.
    func lateCommits(_ copier: GroupOffsetCopier) async throws -> [MirrorReport.Group] {
        try await copier.groups().concurrentMap(limit: MirrorLimits.concurrentCallsMax) {
            group -> MirrorReport.Group? in
            let found = try await copier.compare(group, positions)
            var (behind, ahead) = (0, 0)
            for (partition, wanted) in found.wanted {
                guard let offset = found.original[partition]?.offset,
                    let position = positions[partition],
                    offset != offsets[group.id]?[partition]?.offset
                else { continue }
                let present = found.present[partition]?.offset ?? -1
                if offset > position.copied {
                    // The report's map cannot translate it.
                    if position.map != nil || present != offset { behind += 1 }
                } else if present < wanted.offset {
                    behind += 1
                } else if !group.isActive, position.skips(from: offset, at: present) {
                    ahead += 1
                }
            }
            guard behind + ahead > 0 else { return nil }
            return MirrorReport.Group(
                name: group.name,
                partitionsBehind: behind,
                isActive: group.isActive,
                partitionsAhead: ahead,
                settings: []
            )
        }.compactMap(\.self)
    }
}
