internal import MartletController
internal import MartletGroups
internal import MartletModel

/// Finds out whether the cluster's nodes all use the same store.
///
/// Each node keeps rewriting a marker object, so a recent marker in this node's store shows that its
/// writer uses that store too.
final class SharedStoreProbe {
    /// A marker counts for this many intervals, which forgives some failed writes.
    private static let markerIntervals: UInt64 = 5

    /// While the answer is no, it is checked this many times as often.
    private static let hurry: UInt64 = 30

    private unowned let context: TieringContext

    /// The keys of the recent markers at the last successful probe.
    private var markers: Set<String> = []
    private var lastProbe: Instant?
    private var lastConfirmed: Instant?
    private var isRunning = false

    init(_ context: TieringContext) { self.context = context }

    /// Whether a majority of the voters, and every member that is up, has a marker in this store.
    ///
    /// A member that has not started yet cannot share the default directory either.
    var isShared: Bool {
        guard let keys = context.keys, let image = context.shard.metadata,
            !context.identity.isWrongStore,
            context.settings.isStoreShared || image.members.count == 1
        else { return false }
        let voters = image.votingMembers
        let found = voters.count { markers.contains(keys.marker(of: $0)) }
        return found * 2 > voters.count && missing(keys, image).isEmpty
    }

    /// `onShared` is called when a probe ends with a positive answer.
    func tick(_ keys: RemoteKeys, onShared: @escaping () -> Void) {
        let (interval, now) = (context.settings.probeNanoseconds, context.now)
        guard !isRunning else { return }
        if let lastProbe {
            guard now >= lastProbe + interval / Self.hurry,
                now >= lastProbe + interval || !isShared || context.identity.state == .unused
            else { return }
        }
        (isRunning, lastProbe) = (true, now)
        let done: Then<Void> = { [self] result in
            isRunning = false
            if case .failure(let error) = result { return context.report(error) }
            if isShared || lastConfirmed == nil { lastConfirmed = now }
            if isShared { onShared() } else { warnIfOverdue(keys) }
        }
        context.identity.verify(
            keys,
            then: onSuccess(else: done) { [self] _ in
                guard context.shard.id == .home else { return list(keys, then: done) }
                context.request(
                    .put(keys.marker(of: context.shard.node), RemoteKeys.markerContent),
                    then: onSuccess(else: done) { _ in self.list(keys, then: done) }
                )
            }
        )
    }

    private func missing(_ keys: RemoteKeys, _ image: MetadataImage) -> [NodeID] {
        let shard = context.shard
        return image.members.map(\.id).filter {
            !markers.contains(keys.marker(of: $0))
                && ($0 == shard.node || (image.hasStarted($0) && !shard.isDown($0)))
        }
    }

    private func list(_ keys: RemoteKeys, then done: @escaping Then<Void>) {
        context.listAll(
            keys.nodes,
            then: onSuccess(else: done) { [self] all in
                let newest = all.map(\.modifiedAt).max()
                context.storeClock = newest.map { ($0, context.now) }
                // Only the store's clock is compared with itself, and it may count in seconds.
                let age = context.settings.probeNanoseconds * Self.markerIntervals / 1_000_000
                let oldest = (newest ?? 0) - Int64(age) - 1_000
                markers = Set(all.filter { $0.modifiedAt >= oldest }.map(\.key))
                done(.success(()))
            }
        )
    }

    /// The other nodes need a moment to write their first markers.
    private func warnIfOverdue(_ keys: RemoteKeys) {
        guard context.shard.id == .home, let lastConfirmed, let image = context.shard.metadata,
            context.now >= lastConfirmed + context.settings.probeNanoseconds / 10
        else { return }
        let absent = image.members.map(\.id).filter { !markers.contains(keys.marker(of: $0)) }
        context.warn(
            "tiering is paused, because this node's object store has no recent marker of the nodes "
                + "\(absent.map(\.hex).joined(separator: ", ")): give all nodes the same --object-store"
        )
    }
}
