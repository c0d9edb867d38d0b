import MartletBytes
import MartletKeyspace
import MartletKeyspaceModel
import MartletModel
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
