internal import MartletCheckers
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// Reads one shard's evicted values with the production reader, and delays, fails or corrupts some reads.
///
/// A read on the shard's thread, or one that fails without a fault, is a violation.
final class ValueReads: SimulationComponent {
    private final class Source: ValueSource {
        typealias Read = (ValueHandle) -> ByteSlice?

        private let read: ThreadConfined<Read>

        init(_ read: @escaping Read) { self.read = ThreadConfined(read) }

        func value(of handle: ValueHandle) throws(ValueError) -> ByteSlice {
            guard let value = read.value(handle) else { throw .unreadable(handle) }
            return value
        }
    }

    let context: SimulationContext
    /// The frozen tasks of a crashed process can keep a source for longer than its shard lives.
    private weak var host: ShardHost?

    init(_ host: ShardHost) {
        context = host.context
        self.host = host
    }

    func environment(on threads: SimulatedWorkers) -> ValueEnvironment {
        ValueEnvironment(readers: threads, appliers: threads) {
            [reads = ThreadConfined(self)] in reads.value.open($0, $1)
        }
    }

    /// The time until a reader's job runs; now and then it outlasts an election or a cleaning.
    func nextLatency() -> UInt64 {
        guard isFaulty, options.usesValueFiles, options.has(.slowValueReads) else { return 100_000 }
        guard faultRandom.happens(permille: 10) else {
            return context.delayRandom.heavyTailed(options.diskLatency)
        }
        mark(.valueReadStalled)
        return faultRandom.between(1...3 * options.electionTime)
    }

    private func open(_ group: GroupID, _ files: ValueManifest) -> any ValueSource {
        let reader = host?.makeValueReader()
        return Source { [self] handle in
            guard let host, host.isAlive, let reader else { return nil }
            if host.isOnThread { report("\(host) blocks on a value of group \(group)") }
            let (disk, faults) = (host.volume.disk, host.volume.disk.faults)
            defer { disk.faults = faults }
            injectFault(into: disk, of: host.node)
            do throws(StorageError) {
                let value = try reader.value(of: handle, in: files, group: group)
                let current = host.isOnThread ? nil : host.shard.keyspace(group)?.files
                let isListed = current?.file(holding: handle) == files.file(holding: handle)
                mark(isListed ? .valueRead : .retiredFileRead)
                return value
            } catch {
                let failure = "\(host) cannot read \(handle.position) of group \(group): \(error)"
                log(failure)
                host.node.hasFailedValueRead = true
                if !mayFail(files.file(holding: handle), of: group, on: host) { report(failure) }
                return nil
            }
        }
    }

    private func injectFault(into disk: SimulatedDisk, of node: SimulatedNode) {
        if isFaulty, now < node.valueOutageEnd ?? 0 { return disk.faults.readFaultPermille = 1_000 }
        guard isFaulty, faultRandom.happens(permille: 20) else { return }
        if let outage = options.valueOutage, node.valueOutageEnd == nil {
            node.valueOutageEnd = now + outage
        }
        if options.has(.failedValueReads), faultRandom.happens(permille: 500) {
            disk.faults.readFaultPermille = 1_000
            mark(.valueReadFailed)
        } else if options.has(.corruptValueReads) {
            disk.faults.corruptsReads = true
            mark(.valueReadCorrupted)
        }
    }

    private func mayFail(_ file: ValueFile?, of group: GroupID, on host: ShardHost) -> Bool {
        guard let file else { return false }
        let (faults, path) = (host.volume.disk.faults, file.path(in: group))
        return faults.readFaultPermille > 0 || faults.corruptsReads
            || host.volume.corruptedPaths.contains(path)
            || host.observed.droppedGroups.contains(group)
            || !file.missing.isEmpty && host.nodeHost.cluster.hadCorruption
    }

    private func report(_ message: String) {
        context.verify { throw Violation(.valueDurability, message) }
    }
}
