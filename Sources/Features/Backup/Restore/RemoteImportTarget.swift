public import MartletClientCore
internal import MartletEtcdWire
public import MartletModel

/// The connection through which a command or a mirror imports; a node's own jobs need none.
private final class RemoteImportTarget: ImportTarget {
    private let connect: () async throws -> EtcdClient
    private var client: EtcdClient?

    init(_ connect: @escaping () async throws -> EtcdClient) { self.connect = connect }

    func perform<Value>(_ call: (any KeyspaceAPI) async throws -> Value) async throws -> Value {
        let current = if let client { client } else { try await connect() }
        client = current
        do {
            return try await current.asClusterUser { try await call(current) }
        } catch let error as ClientError where error.isTransient {
            await disconnect()
            throw error
        }
    }

    func disconnect() async { await client.take()?.close() }
}

extension KeyspaceImporter {
    /// Imports over the network; `connect` opens a connection without a keyspace, at first and after a failure.
    public static func run(
        into name: String,
        options: Options = Options(),
        connect: @escaping () async throws -> EtcdClient,
        _ body: (KeyspaceImporter) async throws -> Void
    ) async throws -> ImportKeyspaceResponse {
        let target = RemoteImportTarget(connect)
        do {
            let response = try await KeyspaceImporter(name, options, target).run(body)
            await target.disconnect()
            return response
        } catch {
            await target.disconnect()
            throw error
        }
    }
}

extension EtcdClient {
    /// Discards any unfinished import into a keyspace, which a cluster admin names as `TENANT/KEYSPACE`.
    ///
    /// - Throws: `ClientError` if there is no such keyspace or it has been written to.
    public nonisolated func abortImport(_ name: String) async throws {
        let request = ImportKeyspaceRequest(step: .abort(ImportAbort()))
        _ = try await asClusterUser { try await call(request, keyspace: name) }
    }

    /// Logs in and repeats a call if the token has expired, or belongs to a user of one keyspace.
    fileprivate nonisolated func asClusterUser<Value>(
        _ call: () async throws -> Value
    ) async throws -> Value {
        do {
            return try await call()
        } catch let rejection as ClientError where rejection.reason == .unauthenticated {
            do throws(ClientError) {
                guard try await logInAsClusterUser() else { throw rejection }
            } catch {
                throw error.isTransient ? error : rejection
            }
        }
        return try await call()
    }
}
