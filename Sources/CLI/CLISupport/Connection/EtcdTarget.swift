import ArgumentParser
package import MartletClientCore
import MartletController
import MartletEtcdWire
import MartletHost

/// A cluster's etcd port and a keyspace.
package struct EtcdTarget {
    package let connection: Connection

    /// Always sent as a header, so it also applies when a command connects to other members.
    package let keyspace: String?

    package init(connection: Connection, keyspace: String?) {
        self.connection = connection
        self.keyspace = keyspace
    }

    /// Connects to the first of `endpoints` that responds, with the same credentials and keyspace.
    package func withClient<Value>(
        at endpoints: [Endpoint],
        _ body: (EtcdClient) async throws -> Value
    ) async throws -> Value {
        try await EtcdClient.withConnection(
            to: endpoints,
            keyspace: keyspace,
            connection.access,
            body
        )
    }

    /// Connects and runs `body`, converting client errors to messages and exit codes.
    package func run(_ body: (EtcdClient, EtcdTarget) async throws -> Void) async throws {
        try await connection.locate()
        do {
            try await withClient(at: connection.addresses) { try await body($0, self) }
        } catch let error as ClientError {
            throw await explain(error)
        }
    }

    package func explain(_ error: ClientError) async -> CommandFailure {
        switch error {
        case .connectionFailed(let failures):
            await ConnectionDiagnosis(connection: connection).explain(failures)
        case .unreachable(let reason): connection.unreachable(reason)
        case .refused(let status): rejection(status)
        case .timedOut: connection.timedOut
        case .connectionLost, .cancelled: connection.connectionLost
        case .invalidResponse(let reason): connection.invalidResponse(reason)
        }
    }

    private func rejection(_ status: EtcdStatus) -> CommandFailure {
        let (error, message) = (ClientError.refused(status), status.message)
        let user = connection.access.user?.name
        if error.reason == .loginRequired, user == nil { return connection.loginRequired }
        if error.reason == .authenticationFailed { return connection.loginFailed }
        if error.reason == .unauthenticated, connection.access.token != nil {
            return connection.loginFailed
        }
        switch error.reason {
        case .throttled: return connection.throttled(message)
        case .noLeader, .unavailable:
            return connection.unavailable(status.parts.failure, fix: status.parts.fix)
        case .outcomeUnknown, .timedOut, .proposalTimedOut:
            return connection.outcomeUnknown(message)
        default: break
        }
        let isOwn = status.origin == .martlet
        if isOwn, error.reason == .invalid, let (tenant, local) = keyspace.flatMap(TenantName.split)
        {
            return CommandFailure(
                failure: "cannot select keyspace '\(tenant)/\(local)'",
                cause: "the login decides the tenant, and --keyspace selects a keyspace within it",
                fix: "log in as \(tenant)/USER, and use --keyspace \(local)"
            )
        }
        guard !error.isDenial || isOwn else {
            return connection.denied(
                message,
                cause: "no ACL or etcd role allows the request, or the login has expired",
                keyspace: keyspace
            )
        }
        guard !error.isUnimplemented else {
            return CommandFailure(
                failure: "the server does not support this command",
                cause: "it runs an older version of Martlet, or is not Martlet: \(message)",
                fix: "upgrade the nodes; to see their versions: \(connection.statusCommand)"
            )
        }
        let verdict = status.reason.outcome == .executed ? "applied" : "rejected"
        return CommandFailure(
            error.isDenial ? .denied : .failure,
            failure: status.parts.failure,
            cause: "the server \(verdict) the request (gRPC status \(status.code))",
            fix: status.parts.fix ?? advice(status)
        )
    }

    private func advice(_ status: EtcdStatus) -> String {
        let compaction =
            "delete keys, then run 'martlet keyspace compact \(keyspace ?? KeyspaceName.ofDefault)'"
        return switch status.reason {
        case _ where ClientError.refused(status).isDenial:
            "use another --user, or ask a cluster admin"
        case .noSpace where status.shortage == .memory:
            "\(compaction); or add memory to the node that 'martlet doctor' names"
        case .noSpace where status.shortage == .disk:
            "free space on the node that 'martlet doctor' names; see docs/operations/recovery.md#disk-full"
        case .noSpace:
            "\(compaction) and 'martlet alarm clear'; a tenant also has a storage quota: martlet quota list"
        case .permissionsChanged:
            "run the command again, which shows the reason if it is now denied"
        case .leaseNotFound: "it may have expired: check its ID and --keyspace, or grant a new one"
        case .messageTooLarge, .requestTooLarge:
            "send less, or raise --max-request-bytes on every node"
        case _ where Self.permanentCodes.contains(status.code):
            "correct the request; retrying it will not help"
        default: connection.statusCommand
        }
    }

    /// InvalidArgument, NotFound, AlreadyExists, FailedPrecondition and OutOfRange.
    private static let permanentCodes: Set = [3, 5, 6, 9, 11]
}

extension ClientError {
    /// Whether the request failed for lack of a login or a permission.
    package var isDenial: Bool {
        [.permissionDenied, .unauthenticated, .loginRequired, .authenticationFailed]
            .contains(reason)
    }
}
