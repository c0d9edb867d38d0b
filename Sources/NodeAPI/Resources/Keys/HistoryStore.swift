public import MartletClientCore
internal import MartletEnvironment
internal import MartletEtcdWire
public import MartletModel
internal import MartletResilience

/// What a revert needs of a keyspace, with its caller's permissions.
public protocol HistoryStore {
    func read(_ request: HistoryRequest) async throws -> HistoryResponse
    func revert(_ request: RevertRequest) async throws -> RevertResponse
}

extension HistoryStore {
    /// Reads the pages of a query for versions or deleted keys, and returns them as one.
    ///
    /// It stops at `limit` items, or once it has read `pagesMax` pages.
    public func versions(
        _ request: HistoryRequest,
        limit: Int,
        pagesMax: Int = .max
    ) async throws -> HistoryResponse {
        var (request, page, versions) = (request, HistoryResponse(), [PastVersion]())
        for _ in 0..<pagesMax {
            request.limit = Int64(limit - versions.count)
            page = try await read(request)
            versions += page.versions
            guard page.hasMore, versions.count < limit else { break }
            if page.nextKey.isEmpty {
                request.query = .versions(VersionsQuery(revision: page.nextRevision))
            } else {
                request.key = page.nextKey
            }
        }
        page.versions = versions
        return page
    }
}

extension HistoryResponse {
    public var hasMore: Bool { nextRevision != 0 || !nextKey.isEmpty }
}

extension KeyspaceAPI {
    public var history: KeyspaceHistory { KeyspaceHistory(keyspace: self) }
}

/// Reads and reverts a keyspace's history, and waits while a quota throttles its caller.
public struct KeyspaceHistory: HistoryStore, Sendable {
    /// How often, and after how long, a request is repeated that a quota has rejected.
    private static let throttledAttemptsMax = 40
    private static let retryDelay = Duration.milliseconds(250)

    let keyspace: any KeyspaceAPI

    public func read(_ request: HistoryRequest) async throws -> HistoryResponse {
        let response = try await callWithinQuota(request)
        guard response.dated?.undatedThrough == response.revision else { return response }
        // A leader dates the first writes of its term one tick later.
        try await Runtime.sleep(for: Self.retryDelay)
        return try await callWithinQuota(request)
    }

    public func revert(_ request: RevertRequest) async throws -> RevertResponse {
        do {
            return try await callWithinQuota(request)
        } catch {
            throw error.failureReason == .permissionDenied ? RevertError.denied : error
        }
    }

    private func callWithinQuota<Request: EtcdRequest>(
        _ request: Request
    ) async throws -> Request.Response {
        try await Retry.run(
            attempts: Self.throttledAttemptsMax,
            backoff: .constant(Self.retryDelay),
            while: { (error: any Error) in error.failureReason == .throttled },
            { try await keyspace.call(request) }
        )
    }
}
