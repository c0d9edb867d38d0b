import MartletController
import MartletEtcdWire
import MartletModel
import Testing

@testable import MartletEtcdFront

@Suite struct ImportTests {
    private let steps: [ImportKeyspaceRequest] = [
        ImportKeyspaceRequest.Step.begin(ImportBegin(revision: 5, compactRevision: -1)),
        .chunk(
            ImportChunk(versions: [
                ImportedVersion(revision: 4, key: "k", createRevision: 4, version: 1)
            ])
        ),
        .finish(ImportFinish(chunkCount: 1)),
    ].map { ImportKeyspaceRequest(id: 1, step: $0) }

    @Test(arguments: [1, 3]) func aNodeWithoutAReplicaImports(shardCount: Int) throws {
        let cluster = try ForwardingCluster(shardCount: shardCount)
        let client = try TestClient(cluster.origin)
        let stream = client.open(.watch, fields: ForwardingCluster.fields)
        let create = WatchCreateRequest(key: "k")
        try client.say(WatchRequest(requestUnion: .createRequest(create)), on: stream)
        let _: [WatchResponse] = try cluster.take(1, from: stream, of: client)
        for step in steps {
            let _: ImportKeyspaceResponse = try cluster.call(.importKeyspace, step, by: client)
            let list: ListKeyspacesResponse = try cluster.call(
                .listKeyspaces,
                ListKeyspacesRequest(),
                by: client
            )
            let range = try cluster.finish(
                cluster.start(.range, RangeRequest(key: "k"), by: client),
                of: client
            )
            let isLast = step == steps.last
            #expect(list.keyspaces.first { $0.name == "orders" }?.isImporting == !isLast)
            #expect(range.status == (isLast ? .ok : .failedPrecondition))
        }
        let events: [WatchResponse] = try cluster.take(1, from: stream, of: client)
        #expect(events.flatMap(\.events).map { $0.kv?.modRevision } == [4])
    }

    @Test(arguments: [0, 1, 2] as [UInt64]) func anAbortSparesOtherImports(id: UInt64) throws {
        let secured = try SecuredNode(shardCount: 1)
        let abort = ImportKeyspaceRequest(id: id, step: .abort(ImportAbort()))
        let accepted = try [steps[0], abort, steps[1]].map {
            try secured.client("admin").call(.importKeyspace, $0, fields: []).status == .ok
        }
        #expect(accepted == [true, true, id == 2])
    }

    @Test(arguments: [1, 3]) func whoMayImportWhere(shardCount: Int) throws {
        let secured = try SecuredNode(shardCount: shardCount)
        let acl = ACLBinding(
            .keyspace,
            "default",
            principal: "User:owner",
            host: "*",
            operation: .all
        )
        secured.change(.aclsCreated(.default, [acl]))
        let rows: [(who: String?, keyspace: String, status: GRPCStatusCode)] = [
            ("admin", "acme/orders", .ok), ("acme/admin", "acme/orders", .ok),
            ("admin", "default", .ok), ("acme/admin", "default", .ok),
            ("owner", "default", .permissionDenied), ("owner", "acme/default", .permissionDenied),
            ("acme/admin", "default/default", .permissionDenied),
            ("acme/nobody", "acme/orders", .permissionDenied),
            ("globex/admin", "acme/orders", .permissionDenied),
            ("globex/admin", "missing/orders", .permissionDenied),
            ("admin", "missing/orders", .notFound), (nil, "acme/orders", .invalidArgument),
        ]
        for (who, keyspace, status) in rows {
            let fields = [("martlet-keyspace", keyspace)]
            let reply = try secured.client(who).call(.importKeyspace, steps[0], fields: fields)
            #expect(
                reply.status == status,
                "\(who ?? "anonymous") in \(keyspace): \(reply.message)"
            )
        }
        let audit = secured.takeAudit()
        #expect(audit.contains { $0.hasSuffix("keyspace acme/orders (begin import): succeeded") })
    }
}
