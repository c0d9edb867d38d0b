internal import MartletController
internal import MartletEnvironment
internal import MartletModel

/// Subjects one tenant's view to the readiness rule (docs/design/groups.md), with one read per readiness epoch.
actor ViewCatchUp {
    /// The view has reached a revision that the keyspace served in a `LocalNode.readinessEpoch`.
    private struct Confirmation {
        let group: GroupID
        let epoch: UInt64
        let revision: Int64

        /// When the read began, or the epoch was last found unchanged.
        var checkedAt: Runtime.Instant
    }

    /// Spares most reads a message to the keyspace's shard; being cut off takes much longer.
    private static let epochLifetime = Duration.milliseconds(50)

    private let keyspace: SystemKeyspace
    private let tenant: TenantID
    private let read: @Sendable () async throws -> Int64
    private var confirmation: Confirmation?
    private var reader: Task<Void, Never>?
    private var waiters: [AsyncStream<Void>.Continuation] = []
    private var isStopped = false

    /// `read` returns the view's revision once that is as new as a serializable read.
    init(
        _ keyspace: SystemKeyspace,
        of tenant: TenantID,
        read: @escaping @Sendable () async throws -> Int64
    ) {
        self.keyspace = keyspace
        self.tenant = tenant
        self.read = read
    }

    /// The revision at which the view last caught up, or zero if there is no leader to catch up with.
    ///
    /// Nil if the view is still behind at the end of `period`, which begins with the caller's request.
    func revision(during period: Range<Runtime.Instant>) async throws -> Int64? {
        while !isStopped, case let now = Runtime.now, now < period.upperBound {
            if let known = confirmation, period.lowerBound < known.checkedAt + Self.epochLifetime {
                return known.revision
            }
            guard let group = await keyspace.group(of: tenant),
                let epoch = try await keyspace.node.readinessEpoch(of: group)
            else { return 0 }
            if let known = confirmation, known.group == group, known.epoch >= epoch {
                confirmation?.checkedAt = now
                return known.revision
            }
            guard !isStopped else { break }
            if reader == nil { reader = Runtime.task { await confirm(group, epoch: epoch) } }
            let (completion, waiter) = AsyncStream.makeStream(of: Void.self)
            waiters.append(waiter)
            _ = await completion.first(within: period.upperBound - .now) { _ in true }
        }
        return nil
    }

    func stop() async {
        isStopped = true
        reader?.cancel()
        await reader?.value
    }

    private func confirm(_ group: GroupID, epoch: UInt64) async {
        let start = Runtime.now
        confirmation = (try? await read()).map {
            Confirmation(group: group, epoch: epoch, revision: $0, checkedAt: start)
        }
        if confirmation == nil { try? await Runtime.sleep(for: Self.epochLifetime) }
        reader = nil
        for waiter in waiters { waiter.finish() }
        waiters = []
    }
}
