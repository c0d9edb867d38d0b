import MartletController
import MartletHost
import MartletModel

/// Reads and writes quotas as `NAME=VALUE`.
enum QuotaArgument {
    /// Where a quota is written, which decides how an error spells the fix.
    enum Syntax { case argument, manifest }

    /// Parses the arguments; a quota that is given twice is an error.
    static func limits(_ arguments: [String]) throws(CLIError) -> [QuotaLimit] {
        var limits: [QuotaLimit] = []
        for argument in arguments {
            let name = argument.prefix { $0 != "=" }
            let amount = argument[name.endIndex...].dropFirst()
            let limit = try limit(String(name), String(amount), in: .argument)
            guard !limits.contains(where: { $0.name == limit.name }) else {
                throw CLIError(
                    failure: "the \(limit.name) quota is given twice",
                    cause: "a quota has one value",
                    fix: "remove one of them"
                )
            }
            limits.append(limit)
        }
        return limits
    }

    /// Also accepts the keys of Kafka's client quotas.
    static func kind(named text: String) throws(CLIError) -> QuotaKind {
        let name = String(text.lowercased().filter { $0 != " " }.map { $0 == "_" ? "-" : $0 })
        if let kind = QuotaKind.allCases.first(where: { $0.name == name }) { return kind }
        if name == "producer-byte-rate" { return .writeBytesPerSecond }
        if name == "consumer-byte-rate" { return .readBytesPerSecond }
        let known = QuotaKind.allCases.map(\.name)
        throw CLIError(
            failure: "unknown quota '\(text)'",
            cause: "the quotas are \(known.joined(separator: ", "))",
            fix: Suggestion.nearest(to: name, among: known).map { "did you mean '\($0)'?" }
                ?? "martlet quota --help"
        )
    }

    /// The exact value, in a form that `limits` reads back, such as `10MiB/s`.
    static func text(of limit: QuotaLimit) -> String {
        let kind = QuotaKind.allCases.first { $0.name == limit.name }
        let units: [(name: String, bytes: UInt64)] = [
            ("TiB", 1 << 40), ("TB", 1_000_000_000_000), ("GiB", 1 << 30), ("GB", 1_000_000_000),
            ("MiB", 1 << 20), ("MB", 1_000_000), ("KiB", 1 << 10), ("KB", 1_000), ("B", 1),
        ]
        let unit = kind?.isSize == true ? units.first { limit.value % $0.bytes == 0 } : nil
        let amount = unit.map { "\(limit.value / $0.bytes)\($0.name)" } ?? "\(limit.value)"
        return amount + (kind?.isRate == true ? "/s" : "")
    }

    static func limit(
        _ name: String,
        _ amount: String,
        in syntax: Syntax
    ) throws(CLIError) -> QuotaLimit {
        let kind = try kind(named: name)
        var text = amount.drop(while: \.isWhitespace)
        if kind.isRate, text.hasSuffix("/s") { text = text.dropLast(2) }
        // `Mb` and `Mb/s` usually mean bits.
        let isBits = text.hasSuffix("b") && text.contains(where: \.isUppercase)
        let value = kind.isSize ? ByteSize.bytes(in: String(text)) : Int(text)
        guard let value, value > 0, !isBits else {
            let (form, separator) = syntax == .argument ? ("NAME=VALUE with ", "=") : ("", ": ")
            throw CLIError(
                failure: "invalid quota '\(amount.isEmpty ? name : "\(name)=\(amount)")'",
                cause: value == 0
                    ? "a quota is at least 1; 'martlet quota remove' lifts it"
                    : "expected \(form)a positive whole number"
                        + (kind.isSize ? " of bytes, KiB, MiB, GiB, TiB, KB, MB, GB or TB" : ""),
                fix: kind.name + separator + (kind.isSize ? "10MiB" : "100")
            )
        }
        return QuotaLimit(name: kind.name, value: UInt64(value))
    }
}

extension QuotaKind {
    fileprivate var isSize: Bool {
        [.writeBytesPerSecond, .readBytesPerSecond, .storageBytes].contains(self)
    }

    fileprivate var isRate: Bool {
        [.requestsPerSecond, .writeBytesPerSecond, .readBytesPerSecond].contains(self)
    }
}
