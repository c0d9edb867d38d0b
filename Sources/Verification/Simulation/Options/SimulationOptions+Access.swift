internal import MartletCheckers
internal import MartletModel

// Users, of one keyspace.
extension SimulationOptions {
    /// The keyspace, counted from zero, whose clients must log in some time.
    static let guardedKeyspace = 0

    /// How long between two changes of users and roles, in nanoseconds; zero: there are none.
    var accessPause: UInt64 {
        guard has(.access), keyspaces > 0, clients > 0 else { return 0 }
        var random = SeededGenerator(seed: seed, subsystem: "access")
        return random.pick([10_000_000, 50_000_000, 200_000_000])
    }

    /// How many of the clients' keys the guest may be allowed, from the first on: never all.
    var guestKeyCount: Int { max(1, keys / 2) }

    var guestKeys: KeyInterval {
        KeyInterval(key: SimulatedClient.key(0), rangeEnd: SimulatedClient.key(guestKeyCount))
    }
}
