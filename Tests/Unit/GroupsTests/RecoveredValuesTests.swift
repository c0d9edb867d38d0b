import MartletController
import MartletEtcdWire
import MartletKeyspace
import MartletModel
import MartletRaftCore
import Testing

@testable import MartletGroups

/// Forced recoveries of a keyspace whose values are in files.
@Suite final class RecoveredValuesTests {
    private let own = SurvivorDisk(1)
    private var keyspace = Keyspace()

    init() throws {
        let members = (1...5).map { MemberRecord(id: NodeID($0), peerURLs: ["http://n\($0):2380"]) }
        let founding = ClusterRecord.membersFounded(members).command
        try own.log(founding.kind, founding.body, in: .control)
        keyspace.restore(ValueLayout(history: HistoryID(seed: 7), inlineBytesMax: 0))
    }

    private func flush(_ key: ByteSlice, on disk: SurvivorDisk) async throws {
        let put = PutRequest(key: key, value: key)
        try disk.log(.put, put.encoded, in: .defaultKeyspace)
        _ = keyspace.apply(.put(put), at: .zero)
        var replica = KeyspaceReplica(keyspace)
        replica.flushesTail = true
        try await disk.snapshot(.defaultKeyspace, as: .keyspace(replica))
    }

    /// Logs a command that needs the value of `key`.
    private func touch(_ key: ByteSlice, on disk: SurvivorDisk) throws {
        try disk.log(.put, PutRequest(key: key, ignoreValue: true).encoded, in: .defaultKeyspace)
    }

    private func recover(from others: [SurvivorDisk] = []) async throws -> RecoveryReport.Outcome? {
        let scope = ForcedRecovery.Scope.cluster(recreatesLostPartitions: false)
        let (first, rest) = (try own.open(), try others.map { try $0.open() })
        let storage = Dictionary(uniqueKeysWithValues: ([own] + others).map { ($0.node, $0) })
        let survey = await SurvivorRepair(storage).survey(
            try ForcedRecovery(scope, on: first, from: rest, at: 0)
        )
        let recovery = try ForcedRecovery(scope, on: first, from: rest, survey: survey, at: 0)
        try await RecoveryWriter(own: own, others: storage).write(recovery)
        return recovery.report.groups.first { $0.name == "keyspace default" }?.outcome
    }

    /// Each key's value and version, read from the node's own disk alone.
    private func contents() throws -> [String] {
        let copy = try own.open().copy(ofSeeded: .defaultKeyspace)
        guard case .keyspace(let replica) = copy.replica.source else { return [] }
        return try replica.keyspace.reading(from: SurvivorValues(CopyChoice([copy])))
            .snapshotRecords(from: SnapshotCursor(), limit: .max).records.map {
                "\($0.value.text) \($0.version)"
            }
    }

    @Test(arguments: [false, true])
    func missingAndDamagedValuesComeFromAnotherSurvivor(isDamaged: Bool) async throws {
        try await flush("a", on: own)
        let other = try SurvivorDisk(3, copying: own)
        for key: ByteSlice in ["b", "c"] { try await flush(key, on: other) }
        try touch("c", on: other)
        if isDamaged { try own.damageFirstValue() }
        #expect(try await recover(from: [other]) == .recovered)
        #expect(try contents() == ["a 1", "b 1", "c 2"])
    }

    @Test(arguments: [false, true])
    func theReplayEndsOnlyWhereItMustOrderALostValue(isAlone: Bool) async throws {
        try await flush("a", on: own)
        if isAlone { try own.logSoleVoter(of: .defaultKeyspace) }
        try touch("a", on: own)
        let ordering = TxnRequest(
            compare: [Compare(result: .less, target: .value, key: "a", targetUnion: .value("b"))],
            success: [RequestOp(request: .requestPut(PutRequest(key: "a")))]
        )
        try own.log(.txn, ordering.encoded, in: .defaultKeyspace)
        try own.damageFirstValue()
        #expect(try await recover() == .incomplete)
        guard case .keyspace(let result) = try own.replica(.defaultKeyspace).source else {
            preconditionFailure("not a keyspace")
        }
        #expect(result.keyspace.revision.number == 3 + IdentifierClock.gapMin)
        #expect(throws: KeyspaceError.self) { try self.contents() }
    }

    /// A snapshot of etcd may have versions that its compaction had not removed yet.
    @Test func aSpooledImportRevivesNoDeletedKey() throws {
        let restoration = Restoration(of: .defaultKeyspace, in: try own.snapshotStore())
        var spool = ValueSpool(seed: 7, bytesMax: 0, flush: restoration.flush)
        var pending = try PendingImport(id: 1, ImportBegin(revision: 9, compactRevision: 9))
        let value = ByteSlice(String(repeating: "v", count: 300_000))
        for version in [
            ImportedVersion(revision: 2, key: "gone", value: value, createRevision: 2, version: 1),
            ImportedVersion(revision: 3, key: "kept", value: value, createRevision: 3, version: 1),
            ImportedVersion(revision: 4, key: "gone", isTombstone: true),
        ] {
            try pending.add(ImportChunk(versions: [version]))
            var content = pending.content
            try spool.drain(&content)
            #expect(content.cachedByteCount == 0)
            pending = PendingImport(id: 1, chunkCount: 0, content: content)
        }
        let replica = KeyspaceReplica(try pending.finished(at: .zero), files: spool.files)
        try restoration.finish(replica, voters: [ReplicaID(1)])
        #expect(try contents().map(\.count) == [value.count + 2])
    }
}
