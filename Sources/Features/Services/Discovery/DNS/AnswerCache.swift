internal import Synchronization

/// What the first DNS query derives from a service's instances, for the queries until they change.
final class AnswerCache: Sendable, Equatable {
    private let instanceIDs = Mutex<WeightedShuffle<String>?>(nil)
    private let addresses = Mutex<(pool: AddressPool, expiry: ContinuousClock.Instant?)?>(nil)

    /// The cache is no part of its service's value.
    static func == (left: AnswerCache, right: AnswerCache) -> Bool { true }

    var addressPool: AddressPool? {
        guard let (pool, expiry) = addresses.withLock({ $0 }) else { return nil }
        return expiry.map { .now < $0 } ?? true ? pool : nil
    }

    /// A pool expires if it has the addresses of host names, which change without a write to the catalogue.
    func keep(_ pool: AddressPool, hasHostNames: Bool) {
        addresses.withLock {
            $0 = (pool, hasHostNames ? .now + DiscoveryLimits.resolvedPoolLifetime : nil)
        }
    }

    func instanceIDs(orMake make: () -> [String]) -> WeightedShuffle<String> {
        if let known = instanceIDs.withLock({ $0 }) { return known }
        let made = WeightedShuffle(make())
        instanceIDs.withLock { $0 = made }
        return made
    }
}
