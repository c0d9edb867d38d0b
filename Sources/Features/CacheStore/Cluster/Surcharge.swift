internal import MartletBytes
internal import MartletRESPWire

/// What executed operations owe to the rate quotas, beyond what their requests paid at admission.
///
/// It covers the commands of scripts, `Store.generatedBytes`, and backed values that are stored again.
public struct Surcharge: Sendable, Equatable {
    public static let zero = Surcharge()

    public internal(set) var requests: Int
    public internal(set) var writtenBytes: Int

    public init(requests: Int = 0, writtenBytes: Int = 0) {
        self.requests = requests
        self.writtenBytes = writtenBytes
    }

    /// The surcharge of operations that have made a keyspace store this many bytes, none of which counts twice.
    public func covering(storedBytes: Int, by operations: some Sequence<Operation>) -> Surcharge {
        let unpaid = operations.reduce(storedBytes) { $0 - $1.paidBytes }
        return Surcharge(requests: requests, writtenBytes: max(writtenBytes, unpaid))
    }

    mutating func add(_ other: Surcharge) {
        requests += max(0, other.requests)
        writtenBytes += max(0, other.writtenBytes)
    }
}

extension Operation {
    /// What the client's request has paid to the write quota.
    ///
    /// `importkey` and `amendkey` come from a coordinator, and a script's source may come from the script cache.
    var paidBytes: Int {
        guard isWrite, command != .importkey, command != .amendkey else { return 0 }
        return request.byteCount - (isScript ? request[1].count : 0)
    }
}
