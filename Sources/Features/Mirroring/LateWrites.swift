internal import MartletClientCore
internal import MartletModel

extension MirrorReport {
    /// Reads the source's ends and groups again after a promotion, which cannot stop the source's clients.
    ///
    /// `compared`, the report before the promotion, gets the final positions, so that late writes are differences.
    public mutating func addLateWrites(
        _ settings: MirrorSettings,
        to compared: inout MirrorReport
    ) async {
        let current = copies.indices.filter {
            copies[$0].isPromotable && copies[$0].recordedAt == nil
        }
        let names = Set(current.map { copies[$0] }.filter { $0.kind == .topic }.map(\.name))
        var ends: [String: [Int32: Int64]] = [:]
        if !names.isEmpty {
            let found = await readSource(settings.source.kafka) { port in
                try await port.withKafka { client -> [TopicPartition: Int64] in
                    let topics = try await TopicDescription.all(on: client) { names.contains($0) }
                    return try await client.allOffsets(.end, in: Array(topics.values))
                }
            }
            for (partition, end) in found ?? [:] {
                ends[partition.topic, default: [:]][partition.index] = end
            }
        }
        for index in current {
            var copy = copies[index]
            if let name = copy.sourceName {
                let revision = await readSource(settings.source.etcd) { port in
                    try await port.withEtcd(keyspace: name) {
                        try await $0.neededRevision(of: name)
                    }
                }
                if let revision { copy.positions[0].sourceEnd = revision }
            } else if let ends = ends[copy.name] {
                let copied = Dictionary(copy.positions.map { ($0.partition, $0.copied) }) { $1 }
                copy.positions = ends.keys.sorted().map {
                    Position(partition: $0, copied: copied[$0] ?? 0, sourceEnd: ends[$0])
                }
            }
            copies[index] = copy
            if let earlier = compared.copies.firstIndex(where: {
                $0.kind == copy.kind && $0.name == copy.name
            }) {
                compared.copies[earlier].positions = copy.positions
            }
        }
        let known = Set(compared.copies.map(\.subject))
        for var copy in await selected(on: settings.source) where !known.contains(copy.subject) {
            copy.problem = "it was created during the promotion, and is not copied"
            copies.append(copy)
            compared.copies.append(copy)
        }
        await addLateCommits(settings)
        (compared.groups, compared.sourceProblem) = (groups, sourceProblem)
    }

    private mutating func addLateCommits(_ settings: MirrorSettings) async {
        guard let baseline = groupBaseline, let targetPort = settings.target.kafka else { return }
        let late = await readSource(settings.source.kafka) { port in
            try await port.withKafka { source -> [Group] in
                try await targetPort.withKafka {
                    try await baseline.lateCommits(
                        GroupOffsetCopier(source: source, target: $0, filter: settings.groups)
                    )
                }
            }
        }
        let known = Set(groups.map(\.name))
        groups += (late ?? []).filter { !known.contains($0.name) }
    }

    /// The topics and keyspaces that the selection matches now, by their names on the target.
    private mutating func selected(on source: ClusterAddress) async -> [Copy] {
        let (filters, rules) = (selection.topics, selection.keyspaces)
        var found: [Copy] = []
        if !filters.isEmpty {
            let names = await readSource(source.kafka) { port in
                try await port.withKafka { client -> [String] in
                    try await TopicDescription.all(on: client) { name in
                        filters.contains { $0.matches(name) }
                    }.keys.sorted()
                }
            }
            found += (names ?? []).map { Copy(kind: .topic, name: $0, state: .pending) }
        }
        if !rules.isEmpty {
            let all = await readSource(source.etcd) { try await $0.keyspaces() }
            let names = all.map { all in
                rules.resolved(among: all.keys.sorted()).filter { all[$0.value] != nil }.keys
                    .sorted()
            }
            found += (names ?? []).map { Copy(kind: .keyspace, name: $0, state: .pending) }
        }
        return found
    }
}
