internal import MartletCheckers
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// Requires idle nodes to have freed memory and disk space, and to have the right values in their files.
///
/// Equal hashes do not show the latter, because they are computed from the index.
final class ValueFileCheck: SimulationComponent, Workload {
    let context: SimulationContext
    private let cluster: Cluster
    private let monitor: KeyspaceMonitor

    init(_ cluster: Cluster, monitor: KeyspaceMonitor) {
        context = cluster.context
        self.cluster = cluster
        self.monitor = monitor
    }

    func pendingConvergence() throws(Violation) -> Violation? {
        guard options.usesValueFiles else { return nil }
        let processes = cluster.healedMembers.compactMap(\.process)
        for process in processes {
            if let pending = excessMemory(of: process) { return pending }
        }
        let hosts = processes.flatMap(\.shards)
        for find in [leakedFile, deadData, { $0.findValueDamage() }] {
            for host in hosts { if let pending = find(host) { return pending } }
        }
        for host in hosts {
            for (group, machine) in host.keyspacesWithFiles {
                try compareValues(of: group, machine, on: host)
            }
        }
        return nil
    }

    /// Beyond the cache, a node may keep unflushed values up to half its size, and each keyspace's tail.
    private func excessMemory(of process: NodeProcess) -> Violation? {
        let sizes = process.shards.flatMap(\.keyspacesWithFiles).map(
            \.machine.keyspace.cachedByteCount
        )
        let (settings, total) = (options.shard.values, sizes.reduce(0, +))
        let tail = options.valueFiles.flushBytesMin + settings.unflushedBytesMin
        guard total > settings.cacheBytes * 3 / 2 + sizes.count * tail else { return nil }
        return Violation(.valueSpace, "node \(process.home.node.id) caches \(sizes) bytes")
    }

    /// A file that is newer than its replica's snapshot may stay until the next one.
    private func leakedFile(on host: ShardHost) -> Violation? {
        let listed = Set(host.listedValuePaths)
        for (path, _) in host.volume.disk.files
        where path.hasSuffix(ValueFolder.suffix) && !listed.contains(path) {
            let group = GroupID(UInt64(path.split(separator: "/")[1]) ?? 0)
            if let next = host.shard.keyspace(group)?.files.nextNumber,
                path >= ValueFolder(in: "groups", of: group).path(of: next)
            {
                continue
            }
            return Violation(.valueSpace, "\(host) still has \(path), which no snapshot lists")
        }
        return nil
    }

    private func deadData(on host: ShardHost) -> Violation? {
        for (group, machine) in host.keyspacesWithFiles {
            let retained = Set(
                machine.keyspace.histories.flatMap(\.retainedVersions).map(\.record.position)
            )
            for entry in machine.files.entries
            where entry.deadBytes > 3 * entry.liveBytes
                || !entry.retained.allSatisfy(retained.contains)
            {
                let path = entry.file.path(in: group)
                return Violation(.valueSpace, "\(host) has not freed what is compacted in \(path)")
            }
        }
        return nil
    }

    /// Reads every value that is or may be evicted; the clients' keyspaces must match their histories.
    private func compareValues(
        of group: GroupID,
        _ machine: KeyspaceMachine,
        on host: ShardHost
    ) throws(Violation) {
        guard let layout = machine.keyspace.valueLayout else { return }
        let changes = monitor.all.first { $0.group == group }?.history.changes
        let (reader, end) = (host.makeValueReader(), machine.files.flushedEnd(of: layout.history))
        for version in machine.keyspace.retainedVersions {
            let (position, cached) = (version.record.position, version.record.value)
            guard version.digest != nil || position < end && cached.count > layout.inlineBytesMax
            else { continue }
            let digest = version.digest ?? ValueDigest(of: cached)
            let handle = ValueHandle(history: layout.history, position: position, digest: digest)
            let index = Int(position.revision.number - ReferenceKeyspace.initialRevision) - 1
            let written = changes?[index].events.first { $0.kv?.key == version.record.key }
            guard let value = try? reader.value(of: handle, in: machine.files, group: group),
                changes == nil || value == written?.kv?.value
            else {
                throw Violation(
                    .valueDurability,
                    "the files of group \(group) on \(host) lack the value at \(position)"
                )
            }
            mark(.storedValuesCompared)
        }
    }
}
