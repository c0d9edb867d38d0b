import MartletEtcdWire
import MartletKeyspace
import MartletModel
import MartletStorage
import Testing

@testable import MartletGroups

struct MirrorKeyspaceTests {
    private let key: ByteSlice = "__martlet_mirror/checkpoint"

    private func copy(of keyspace: Keyspace, forThisCluster: Bool) throws -> Keyspace {
        var chunks = KeyspaceChunks(keyspace, forThisCluster: forThisCluster)
        var assembler = KeyspaceAssembler()
        while let chunk = chunks.next() {
            var reader = ByteReader(chunk)
            let number = try reader.byte()
            try assembler.receive(try #require(SnapshotChunkKind(rawValue: number)), &reader)
        }
        return try #require(assembler.keyspace)
    }

    @Test func aCopyWithRevisionsTakesOnlyItsMirrorsNextRevision() throws {
        func command(_ update: MirrorUpdate) -> KeyspaceCommand {
            .mirrorImport(ImportKeyspaceRequest(mirror: update))
        }
        func append(
            _ revisions: [Int64],
            after expected: ByteSlice,
            lease: Int64 = 7
        ) -> KeyspaceCommand {
            let versions = revisions.map {
                ImportedVersion(
                    revision: $0,
                    key: "k",
                    createRevision: 2,
                    version: $0 - 1,
                    lease: lease
                )
            }
            return command(
                MirrorUpdate(
                    expectedCheckpoint: expected,
                    checkpoint: "b",
                    leases: [ImportedLease(id: 7, ttl: 5)],
                    versions: versions
                )
            )
        }
        let expiry = KeyspaceCommand.expireLeases([LeaseID(7)])
        // Each command, its time in seconds, and the revision after it.
        let steps: [(KeyspaceCommand, Int64, Int64)] = [
            (command(MirrorUpdate(checkpoint: "a")), 0, 1), (append([2, 3], after: "a"), 0, 3),
            (append([4], after: "a"), 0, 3), (append([4, 6], after: "b"), 0, 3),
            (append([4], after: "b", lease: 8), 0, 3), (.put(PutRequest(key: "k")), 0, 3),
            (.leaseRevoke(LeaseRevokeRequest(id: 7)), 0, 3), (expiry, 100, 3),
            (command(MirrorUpdate(endedLeases: [ImportedLease(id: 7)])), 100, 3),
            (command(MirrorUpdate(promote: true)), 100, 3), (append([4], after: "b"), 100, 3),
            (expiry, 104, 3), (expiry, 105, 4),
        ]
        var keyspace = Keyspace()
        for (step, seconds, revision) in steps {
            _ = keyspace.apply(step, at: GroupTime(seconds * 1_000))
            keyspace = try copy(of: keyspace, forThisCluster: true)
            #expect(keyspace.revision.number == revision, "\(step)")
        }
    }

    @Test func anEmptyRevisionNeedsItsOwnCommandAndTheCheckpoint() throws {
        // The expected checkpoint "a", and the empty revision 2.
        let fixture = ByteSlice([0x32, 5, 0x0a, 1, 0x61, 0x40, 2])
        func body(_ update: MirrorUpdate) -> ByteSlice {
            ImportKeyspaceRequest(mirror: update).encoded
        }
        let (own, former) = (CommandKind(75), CommandKind.mirrorImport)
        let steps: [(kind: CommandKind, body: ByteSlice, revision: Int64)] = [
            (own, body(MirrorUpdate(checkpoint: "a", emptyRevision: 2)), 1),
            (former, body(MirrorUpdate(checkpoint: "a")), 1), (former, fixture, 1),
            (own, body(MirrorUpdate(expectedCheckpoint: "b", emptyRevision: 2)), 1),
            (own, body(MirrorUpdate(expectedCheckpoint: "a", emptyRevision: 3)), 1),
            (own, fixture, 2), (own, fixture, 2), (former, body(MirrorUpdate(promote: true)), 2),
            (own, body(MirrorUpdate(expectedCheckpoint: "a", emptyRevision: 3)), 2),
        ]
        var keyspace = Keyspace()
        for (kind, body, revision) in steps {
            _ = keyspace.apply(try KeyspaceCommand(kind, decoding: body), at: .zero)
            keyspace = try copy(of: keyspace, forThisCluster: true)
            #expect(keyspace.revision.number == revision)
        }
        #expect(keyspace.compactRevision.number == 2)
    }

    @Test func aRevisionFloorAppliesAloneAndOnlyToACopy() throws {
        let steps: [(update: MirrorUpdate, revision: Int64, isMirror: Bool)] = [
            (MirrorUpdate(revisionFloor: 50), 1, false), (MirrorUpdate(checkpoint: "a"), 1, true),
            (MirrorUpdate(expectedCheckpoint: "a", revisionFloor: 50), 1, true),
            (MirrorUpdate(revisionFloor: .max), 1, true),
            (MirrorUpdate(revisionFloor: 50), 50, false),
            (MirrorUpdate(revisionFloor: 90), 50, false),
        ]
        var keyspace = Keyspace()
        for (update, revision, isMirror) in steps {
            _ = keyspace.apply(.mirrorImport(ImportKeyspaceRequest(mirror: update)), at: .zero)
            keyspace = try copy(of: keyspace, forThisCluster: true)
            #expect(keyspace.revision.number == revision)
            #expect(keyspace.isMirror == isMirror)
        }
        #expect(keyspace.compactRevision.number == 50)
    }

    @Test func aMirrorIsReadOnlyUntilItsCheckpointIsDeleted() throws {
        let claim = TxnRequest(success: [RequestOp(request: .requestPut(PutRequest(key: key)))])
        let release = TxnRequest(success: [
            RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: key)))
        ])
        #expect(Keyspace.isMirrorWrite(claim) && Keyspace.isMirrorWrite(release))
        var keyspace = Keyspace()
        // Logs of earlier versions replay as before.
        _ = try keyspace.apply(.txn(claim), at: .zero).get()
        #expect(try !keyspace.isMirror && !copy(of: keyspace, forThisCluster: true).isMirror)
        _ = try keyspace.apply(.mirrorTxn(claim), at: .zero).get()
        #expect(try !copy(of: keyspace, forThisCluster: false).isMirror)
        keyspace = try copy(of: keyspace, forThisCluster: true)
        let writes: [KeyspaceCommand] = [
            .put(PutRequest(key: "a")), .deleteRange(DeleteRangeRequest(key: key)), .txn(claim),
        ]
        for write in writes {
            let result = keyspace.apply(write, at: .zero)
            #expect(result == .failure(.readOnly))
        }
        _ = try keyspace.apply(.mirrorTxn(release), at: .zero).get()
        for write in writes { _ = try keyspace.apply(write, at: .zero).get() }
    }
}
