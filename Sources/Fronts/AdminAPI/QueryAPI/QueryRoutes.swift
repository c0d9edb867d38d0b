internal import HTTPTypes
internal import Hummingbird
public import MartletNodeRuntime
public import MartletOperations
internal import MartletQuery
public import MartletServices

/// `POST /api/v1/query`, which runs the engine of `martlet query` in the node for the console.
///
/// The query reads through the fronts as its caller, so ACLs, quotas and metering apply as they do to a
/// client. It has a thread of its own, and `QueryLimits` and the limits here bound what it can cost.
public struct QueryRoutes: APIRoutes {
    private struct Body: Codable {
        let sql: String
        let keyspace: String?
        let maxLatenessMs: Int64?
    }

    private static let timeLimit = Duration.seconds(10)
    private static let bodyBytesMax = 64 << 10

    private let slots: QuerySlots
    private let memory: LargeWorkQueue
    private let limits: QueryLimits
    private let schemas: SchemaRegistry

    /// Creates the route; a `concurrency` of 0 rejects every query.
    public init(_ schemas: SchemaRegistry, concurrency: Int, memory: LargeWorkQueue) {
        slots = QuerySlots(count: concurrency)
        self.schemas = schemas
        self.memory = memory
        limits = QueryLimits(totalBytesMax: memory.leaseBytesMax)
    }

    public func add(to table: inout RouteTable) {
        table.add(.post, "query") { request, caller in
            let body = try await request.body(Body.self, bytesMax: Self.bodyBytesMax)
            guard body.maxLatenessMs ?? 0 >= 0 else {
                throw APIError(.invalidRequest, "max_lateness_ms must not be negative")
            }
            do {
                return try .json(await slots.run(for: caller) { try await runInTime(body, caller) })
            } catch {
                guard let failure = error as? QueryError else { throw error }
                let code: APIError.Code =
                    failure.code == .limitExceeded ? .tooLarge : .invalidRequest
                throw APIError(code, failure.description)
            }
        }
    }

    /// Returns only once the query's thread has stopped, so that its slot and memory are not given away earlier.
    private func runInTime(_ body: Body, _ caller: Caller) async throws -> QueryResult {
        let lease = await memory.lease(limits.totalBytes)
        defer { withExtendedLifetime(lease) {} }
        return try await withThrowingTaskGroup(of: QueryResult.self) { tasks in
            tasks.addTask { try await run(body, caller) }
            tasks.addTask {
                try await Task.sleep(for: Self.timeLimit)
                throw APIError(
                    .timeout,
                    "the query took more than \(Self.timeLimit.components.seconds) s; narrow it, or "
                        + "run it with 'martlet query'"
                )
            }
            defer { tasks.cancelAll() }
            guard let result = try await tasks.next() else { throw CancellationError() }
            return result
        }
    }

    private func run(_ body: Body, _ caller: Caller) async throws -> QueryResult {
        var query = Query(body.sql, maxLateness: body.maxLatenessMs.map { .milliseconds($0) })
        query.limits = limits
        let start = ContinuousClock.now
        var result = QueryResult()
        let statistics = try await NodeQuerySource.with(caller, keyspace: body.keyspace, schemas) {
            try await query.run(on: $0) { result.append($0) }
        }
        result.finish(statistics, after: .now - start)
        return result
    }
}
