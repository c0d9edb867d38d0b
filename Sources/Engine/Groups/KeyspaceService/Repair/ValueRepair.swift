internal import MartletKeyspace
public import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore
internal import MartletStorage

/// Repairs the value files of a shard's keyspaces, and serves its peers' repairs (docs/design/values.md).
///
/// A failed read only raises a suspicion. An attempt inspects the file, fetches the damaged values and has
/// a snapshot rewrite it, while the replica keeps voting. One attempt runs at a time, which bounds memory.
public final class ValueRepair {
    private enum Stage {
        case inspecting
        case searching(ValueSearch, deadline: Tick)

        /// Ends early when the file has left the manifest.
        case rewriting(ValueFileRepair, deadline: Tick)
    }

    /// How long a peer or a rewrite may take, and the pause after an attempt that left damage.
    private static let electionsBetweenAttempts = 2

    /// Peers' requests that are being read; further ones are dropped.
    private static let servedRequestsMax = 8

    private unowned let service: KeyspaceService
    private let engine: ReplicationEngine

    /// The file that has waited longest is first.
    private var suspects: [SuspectFile] = []
    private var attempt: (file: SuspectFile, stage: Stage)?

    /// Identifies the inspection or the request in flight.
    private var requestID: UInt64
    private var servedCount = 0

    init(_ service: KeyspaceService) {
        self.service = service
        engine = service.engine
        requestID = engine.context.boots << 40
    }

    /// The known damage, by file.
    public var findings: [(group: GroupID, values: [DamagedValue])] {
        suspects.filter { !$0.damaged.isEmpty }.map { ($0.replica.id, $0.damaged) }
    }

    /// Has a file replaced that the scrubber, the cleaner or a transfer could not read.
    public func suspect(file number: UInt64, of group: GroupID) {
        guard let file = track(number, of: group) else { return }
        (file.needsRewrite, file.needsFullInspection) = (true, true)
    }

    /// Has the file of a value inspected after a failed read.
    func suspect(_ handle: ValueHandle, of group: GroupID) {
        guard let number = service[group]?.files.file(holding: handle)?.number,
            let file = track(number, of: group), !file.unobtainable.contains(handle)
        else { return }
        file.needsFullInspection = true
    }

    /// The repairs for the group's next snapshot.
    func requests(for group: GroupID) -> [ValueFileRepair] {
        guard case (let file, .rewriting(let repair, _))? = attempt, file.replica.id == group
        else { return [] }
        return [repair]
    }

    /// The values that no peer has, and that a rewrite has recorded as missing, as no I/O error does.
    func lostValues(of group: GroupID) -> Set<ValueHandle> {
        var lostHandles = Set<ValueHandle>()
        for file in suspects where file.replica.id == group {
            let recorded = recordedMissing(in: file)
            for value in file.damaged where value.isLost && recorded.contains(value.handle.position)
            {
                lostHandles.insert(value.handle)
            }
        }
        return lostHandles
    }

    /// The group's manifest was loaded, saved or received.
    func didChangeFiles(of group: GroupID) {
        guard let entries = service[group]?.files.entries else { return }
        for entry in entries where !entry.missing.isEmpty {
            guard let file = track(entry.file.number, of: group) else { continue }
            file.hasUnlistedDamage = file.damaged.isEmpty
            updateCondition(of: file.replica)
        }
        for file in suspects
        where file.replica.id == group
            && !entries.contains(where: { $0.file.number == file.number })
        {
            report(.repaired, file.restored, in: file)
            forget(file)
            if !file.restored.isEmpty, file.replica.recordCondition == .intact {
                engine.context.counters.groupsRepaired += 1
            }
        }
    }

    func tick() {
        for file in suspects where file.replica.isClosed { forget(file) }
        guard let (file, stage) = attempt else { return inspectNext() }
        switch stage {
        case .searching(var search, let deadline) where deadline <= engine.context.tick:
            search.skipPeer()
            advance(search, for: file)
        case .rewriting(_, let deadline) where deadline <= engine.context.tick:
            guard !file.replica.snapshots.isSaving else { return }
            postpone(file)
            // Another replica can probably serve the values that this one has fetched but cannot store.
            if !file.restored.isEmpty { engine.transfers.yield(file.replica, reason: .damaged) }
        case .inspecting, .searching, .rewriting: return
        }
    }

    private var nextDeadline: Tick {
        engine.context.tick + engine.context.settings.raft.electionTicks
            * Self.electionsBetweenAttempts
    }

    private func entry(_ number: UInt64, of group: GroupID) -> ValueManifest.Entry? {
        service[group]?.files.entries.first { $0.file.number == number }
    }

    private func recordedMissing(in file: SuspectFile) -> Set<ChangePosition> {
        Set(entry(file.number, of: file.replica.id)?.missing ?? [])
    }

    /// Nil if the replica no longer uses the file.
    private func track(_ number: UInt64, of group: GroupID) -> SuspectFile? {
        guard let replica = engine.replicas[group] else { return nil }
        if let known = suspects.first(where: { $0.replica === replica && $0.number == number }) {
            return known
        }
        guard entry(number, of: group) != nil else { return nil }
        suspects.append(SuspectFile(number, of: replica))
        return suspects.last
    }

    private func forget(_ file: SuspectFile) {
        suspects.removeAll { $0 === file }
        if attempt?.file === file { attempt = nil }
        updateCondition(of: file.replica)
    }

    private func updateCondition(of replica: Replica) {
        let conditions = suspects.filter { $0.replica === replica }.map(\.condition)
        let worst = [.damaged, .lost].first(where: conditions.contains) ?? .intact
        guard worst != replica.recordCondition else { return }
        replica.recordCondition = worst
        service.plane.impairments.noteChange()
    }

    private func report(_ step: RecordRepairStep, _ values: [DamagedValue], in file: SuspectFile) {
        guard let revision = values.first?.handle.position.revision else { return }
        let damage = DamagedValues(count: values.count, firstRevision: revision)
        engine.context.report(.valueRepair(file.replica.id, damage, step))
    }

    private func makeInspector(of group: GroupID) -> ValueInspector? {
        guard let machine = service[group], let host = service.host else { return nil }
        let files = host.open(group, machine.files)
        return ValueInspector(histories: machine.keyspace.histories, files: files)
    }
}

// The stages of an attempt.
extension ValueRepair {
    /// A replica that receives or awaits a snapshot takes none of its own.
    private func isDue(_ file: SuspectFile) -> Bool {
        file.retryAt <= engine.context.tick && !file.replica.snapshots.isReceiving
            && !file.replica.isRestoring && !file.replica.isLeaving
    }

    private func inspectNext() {
        guard engine.peers.isEnabled, let index = suspects.firstIndex(where: isDue) else { return }
        let file = suspects.remove(at: index)
        suspects.append(file)
        guard let entry = entry(file.number, of: file.replica.id),
            let inspector = makeInspector(of: file.replica.id)
        else { return forget(file) }
        let known = file.needsFullInspection ? nil : file.damaged.map(\.handle.position)
        file.needsFullInspection = false
        requestID += 1
        attempt = (file, .inspecting)
        service.offload {
            inspector.inspect(known ?? Array(entry.retained), of: entry.file.history)
        } completion: { [requestID] service, inspection in
            service.repairs.didInspect(inspection, id: requestID)
        }
    }

    private func didInspect(_ inspection: ValueInspector.Inspection, id: UInt64) {
        guard id == requestID, case (let file, .inspecting)? = attempt else { return }
        // A missing value that can be read comes from a file that was put back.
        if !recordedMissing(in: file).isSubset(of: inspection.damaged.map(\.handle.position)) {
            file.needsRewrite = true
        }
        guard !inspection.damaged.isEmpty || file.needsRewrite else { return forget(file) }
        let wasLost = Dictionary(uniqueKeysWithValues: file.damaged.map { ($0.handle, $0.isLost) })
        if !file.hasUnlistedDamage {
            report(.found, inspection.damaged.filter { wasLost[$0.handle] == nil }, in: file)
        }
        file.hasUnlistedDamage = false
        file.damaged = inspection.damaged.map {
            DamagedValue(key: $0.key, handle: $0.handle, isLost: wasLost[$0.handle] == true)
        }
        updateCondition(of: file.replica)
        let (wanted, peers) = (file.damaged.map(\.handle), peers(of: file.replica))
        advance(ValueSearch(for: wanted, having: inspection.copies, in: peers), for: file)
    }

    private func advance(_ search: ValueSearch, for file: SuspectFile) {
        guard !file.replica.isClosed else { return forget(file) }
        var search = search
        while let peer = search.request?.peer, service.plane.monitor.isSilent(peer) {
            search.skipPeer()
        }
        guard let (peer, handles) = search.request else { return conclude(search, for: file) }
        requestID += 1
        attempt = (file, .searching(search, deadline: nextDeadline))
        send(.request(id: requestID, Array(handles)), of: file.replica.id, to: peer)
    }

    private func conclude(_ search: ValueSearch, for file: SuspectFile) {
        let (missing, lost) = (Set(search.missing), Set(search.lost))
        report(.lost, file.damaged.filter { !$0.isLost && lost.contains($0.handle) }, in: file)
        for index in file.damaged.indices {
            file.damaged[index].isLost = lost.contains(file.damaged[index].handle)
        }
        updateCondition(of: file.replica)
        if let needed = service[file.replica.id]?.stalledValue, missing.contains(needed) {
            requestBypass(for: file)
            if lost.contains(needed), !recordedMissing(in: file).contains(needed.position) {
                file.needsRewrite = true
            }
        }
        // A rewrite discards what it cannot read, so two attempts must agree on that.
        let isConfirmed = missing.isSubset(of: file.unobtainable)
        file.unobtainable = missing
        guard isConfirmed, file.needsRewrite || !search.copies.isEmpty else {
            return postpone(file)
        }
        file.restored = file.damaged.filter { !missing.contains($0.handle) }
        let repair = ValueFileRepair(
            number: file.number,
            values: search.copies,
            abandoned: Set(search.missing.map(\.position))
        )
        attempt = (file, .rewriting(repair, deadline: nextDeadline))
        engine.snapshots.request(file.replica)
    }

    private func postpone(_ file: SuspectFile) {
        file.retryAt = nextDeadline
        attempt = nil
    }
}

// Peers.
extension ValueRepair {
    func receive(_ note: ByteSlice, from node: NodeID) throws(DecodeError) {
        let message = try ValueMessage(decoding: note)
        switch message.body {
        case .request(let id, let handles): serve(handles, of: message.group, id: id, for: node)
        case .answer(let id, let copies):
            guard id == requestID, case (let file, .searching(var search, _))? = attempt,
                file.replica.id == message.group, search.request?.peer == node
            else { return }
            search.receive(copies)
            advance(search, for: file)
        case .bypass(let indexes):
            guard service[message.group] != nil, let replica = engine.replicas[message.group]
            else { return }
            engine.snapshotSender.bypass(indexes, on: node, from: replica)
        }
    }

    private func serve(_ handles: [ValueHandle], of group: GroupID, id: UInt64, for node: NodeID) {
        guard servedCount < Self.servedRequestsMax else { return }
        guard let inspector = makeInspector(of: group) else {
            return send(.answer(id: id, handles.map { _ in .absent }), of: group, to: node)
        }
        servedCount += 1
        service.offload {
            handles.map(inspector.copy)
        } completion: { service, copies in
            let repairs = service.repairs
            repairs.servedCount -= 1
            for (handle, copy) in zip(handles, copies) where copy == .damaged {
                repairs.suspect(handle, of: group)
            }
            repairs.send(.answer(id: id, copies), of: group, to: node)
        }
    }

    /// A peer that has applied the entry may have compacted its value away, and still has the outcome.
    private func requestBypass(for file: SuspectFile) {
        let replica = file.replica
        let live = peers(of: replica).filter { !service.plane.monitor.isSilent($0) }
        let (first, last) = (replica.raft.appliedIndex.next, replica.raft.commitIndex)
        guard !live.isEmpty, first <= last, !replica.snapshots.isReceiving else { return }
        let peer = live[file.bypassCount % live.count]
        file.bypassCount += 1
        engine.snapshotInstaller.expectBypass(from: peer, in: replica)
        send(.bypass(first...last), of: replica.id, to: peer)
    }

    private func peers(of replica: Replica) -> [NodeID] {
        let members = replica.raft.configuration.replicas.map { NodeID($0.number) }
        let excluded = service.plane.cluster.removedNodes + [engine.context.node]
        return Set(members + replica.placement.leaving).subtracting(excluded).sorted()
    }

    private func send(_ body: ValueMessage.Body, of group: GroupID, to node: NodeID) {
        engine.peers.send(.note(ValueMessage(group: group, body).encoded), to: node)
    }
}
