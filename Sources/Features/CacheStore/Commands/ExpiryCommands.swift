internal import MartletFormats

extension KeySlot {
    /// Converts a command's time to milliseconds since the Unix epoch.
    func absoluteTime(
        _ amount: Int64,
        isSeconds: Bool,
        isRelative: Bool,
        _ command: Command
    ) throws(CommandError) -> Int64 {
        guard
            case (let scaled, false) = amount.multipliedReportingOverflow(by: isSeconds ? 1_000 : 1),
            case (let time, false) = scaled.addingReportingOverflow(isRelative ? now : 0)
        else { throw .invalidExpiry(in: command) }
        return time
    }

    mutating func expire(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        let conditions = try ExpiryConditions(request, at: 3..<request.count)
        let time = try absoluteTime(
            request.integer(2),
            isSeconds: command == .expire || command == .expireat,
            isRelative: command == .expire || command == .pexpire,
            command
        )
        let isAllowed = conditions.allow(time, replacing: expiresAt)
        reply.flag(exists && isAllowed)
        if exists, isAllowed { expire(at: time) }
    }

    /// The reply to `TTL` or one of its variants.
    func expiry(as command: Command) -> Int64 {
        timeToLive(
            until: exists ? expiresAt : nil,
            isSeconds: command == .ttl || command == .expiretime,
            isRelative: command == .ttl || command == .pttl
        )
    }

    /// Takes nil for an absent key or field, and zero for one that does not expire.
    func timeToLive(until expiry: Int64?, isSeconds: Bool, isRelative: Bool) -> Int64 {
        guard let expiry, expiry != 0 else { return expiry == nil ? -2 : -1 }
        let time = isRelative ? max(0, expiry - now) : expiry
        return isSeconds ? time / 1_000 + (time % 1_000 >= 500 ? 1 : 0) : time
    }
}

/// The options `NX`, `XX`, `GT` and `LT` of the commands that set the expiry of a key or field.
struct ExpiryConditions {
    private var conditions: Set<Keyword> = []

    init(_ request: Request, at indices: Range<Int>) throws(CommandError) {
        for index in indices {
            let keyword = request.keyword(index)
            guard [.nx, .xx, .gt, .lt].contains(keyword) else {
                throw CommandError("ERR Unsupported option \(request.excerpt(index))")
            }
            conditions.insert(keyword)
        }
        if conditions.contains(.nx), conditions.count > 1 {
            throw CommandError(
                "ERR NX and XX, GT or LT options at the same time are not compatible"
            )
        }
        if conditions.contains(.gt), conditions.contains(.lt) {
            throw CommandError("ERR GT and LT options at the same time are not compatible")
        }
    }

    /// No expiry, which is zero, counts as later than any other.
    func allow(_ time: Int64, replacing former: Int64) -> Bool {
        conditions.allSatisfy {
            switch $0 {
            case .nx: former == 0
            case .xx: former != 0
            case .gt: former != 0 && time > former
            default: former == 0 || time < former
            }
        }
    }
}
