internal import MartletModel
internal import MartletServiceModel

/// The keys and values of `__martlet_flags` (docs/design/upgrades.md).
///
/// `sets/NAME` is a set's current version, and `versions/NAME/NUMBER` each version of its history. A
/// value is two lines of JSON, the version and the definition, so the history can be listed without
/// parsing definitions.
enum FlagRecord {
    enum Key: Equatable {
        case current(String)
        case version(String, Int64)

        private static let digits = 16

        init?(_ bytes: ByteSlice) {
            let parts = bytes.screenedText.split(separator: "/", omittingEmptySubsequences: false)
                .map(
                    String.init
                )
            guard parts.count > 1, FlagSet.problem(withName: parts[1]) == nil else { return nil }
            if parts.count == 2 {
                self = .current(parts[1])
            } else if let number = Int64(parts[2]), (1..<1 << 53).contains(number) {
                self = .version(parts[1], number)
            } else {
                return nil
            }
            guard self.bytes == bytes else { return nil }
        }

        var bytes: ByteSlice {
            switch self {
            case .current(let name): return ByteSlice("sets/" + name)
            case .version(let name, let number):
                let padding = String(
                    repeating: "0",
                    count: max(0, Self.digits - String(number).count)
                )
                return ByteSlice("versions/\(name)/\(padding)\(number)")
            }
        }
    }

    private static let newline = UInt8(ascii: "\n")

    static func encode(_ set: FlagSet) -> ByteSlice {
        ByteSlice(
            FlagValue.object(set.version.fields).json() + [newline] + set.definition.document.json()
        )
    }

    static func version(in value: ByteSlice) throws(FlagFormatError) -> FlagSetVersion {
        try FlagSetVersion(
            json: FlagValue(parsing: value[0..<firstLineLength(of: value)].array)
        )
    }

    static func decode(_ value: ByteSlice) throws(FlagFormatError) -> FlagSet {
        FlagSet(
            version: try version(in: value),
            definition: try FlagDefinition(
                utf8: value[firstLineLength(of: value)..<value.count].array
            )
        )
    }

    private static func firstLineLength(of value: ByteSlice) -> Int {
        (0..<value.count).first { value[$0] == newline } ?? value.count
    }
}
