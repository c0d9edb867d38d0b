internal import FoundationEssentials
internal import MartletFormats
internal import MartletModel

extension KeySlot {
    mutating func count(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        guard command != .incrbyfloat else {
            guard let value = Decimal(number: try string() ?? "0") else { throw .notFloat }
            guard let step = Decimal(number: request[2]) else {
                throw Double(score: request[2])?.isInfinite == true ? .notFinite : .notFloat
            }
            let sum = try value.text(adding: step)
            set(sum, expiresAt: expiresAt)
            return reply.bulk(sum)
        }
        var step = request.count > 2 ? try request.integer(2) : 1
        if command == .decr || command == .decrby {
            guard step != .min else { throw CommandError("ERR decrement would overflow") }
            step = -step
        }
        guard let value = (try string() ?? "0").integer else { throw .notInteger }
        guard case (let sum, false) = value.addingReportingOverflow(step) else { throw .overflow }
        set(ByteSlice(String(sum)), expiresAt: expiresAt)
        reply.integer(sum)
    }
}

extension CommandError {
    fileprivate static let notFinite = CommandError("ERR increment would produce NaN or Infinity")
}

// Redis adds with the platform's `long double`. Decimal arithmetic gives the same result on every node.
extension Decimal {
    /// Parses a number such as `-1.5` or `2e3`; `init(string:)` alone would ignore what follows one.
    init?(number bytes: ByteSlice) {
        guard bytes.count <= 256 else { return nil }
        let parts = bytes.text.lowercased().split(separator: "e", omittingEmptySubsequences: false)
        let sign = parts[0].prefix { $0 == "+" || $0 == "-" }
        let digits = parts[0].dropFirst(sign.count)
        let points = digits.count { $0 == "." }
        guard parts.count <= 2, sign.count <= 1, points <= 1, digits.count > points,
            digits.utf8.allSatisfy("0123456789.".utf8.contains),
            let exponent = parts.count == 2 ? Int8(parts[1]) : 0,
            let number = Decimal(string: "\(sign)0\(digits)e\(exponent)"), !number.isNaN
        else { return nil }
        self = number
    }

    func text(adding step: Decimal) throws(CommandError) -> ByteSlice {
        let sum = self + step
        guard !sum.isNaN else { throw .notFinite }
        return ByteSlice(sum.description)
    }
}
