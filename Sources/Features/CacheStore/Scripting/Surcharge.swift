/// What the commands of scripts owe to the rate quotas, beyond what the scripts' own requests have paid.
public struct Surcharge: Sendable, Equatable {
    public static let zero = Surcharge()

    public internal(set) var requests = 0
    public internal(set) var writtenBytes = 0

    mutating func add(_ other: Surcharge) {
        requests += max(0, other.requests)
        writtenBytes += max(0, other.writtenBytes)
    }
}
