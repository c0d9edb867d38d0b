internal import MartletRESPWire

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
        let conditions = try Self.conditions(in: request)
        let time = try absoluteTime(
            request.integer(2),
            isSeconds: command == .expire || command == .expireat,
            isRelative: command == .expire || command == .pexpire,
            command
        )
        // A key without an expiry counts as expiring after every other.
        let isAllowed = conditions.allSatisfy {
            switch $0 {
            case .nx: expiresAt == 0
            case .xx: expiresAt != 0
            case .gt: expiresAt != 0 && time > expiresAt
            default: expiresAt == 0 || time < expiresAt
            }
        }
        reply.flag(exists && isAllowed)
        if exists, isAllowed { expire(at: time) }
    }

    /// The reply to `TTL` or one of its variants.
    func expiry(as command: Command) -> Int64 {
        guard expiresAt != 0 else { return exists ? -1 : -2 }
        let time = command == .ttl || command == .pttl ? max(0, expiresAt - now) : expiresAt
        guard command == .ttl || command == .expiretime else { return time }
        return time / 1_000 + (time % 1_000 >= 500 ? 1 : 0)
    }

    private static func conditions(in request: Request) throws(CommandError) -> Set<Keyword> {
        var conditions: Set<Keyword> = []
        for index in 3..<request.count {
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
        return conditions
    }
}
