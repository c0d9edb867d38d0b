/// A version by Semantic Versioning 2.0, which flagd lets start with `v` and omit the minor and patch.
struct SemanticVersion {
    enum Comparison: String {
        case equal = "="
        case notEqual = "!="
        case less = "<"
        case lessOrEqual = "<="
        case greater = ">"
        case greaterOrEqual = ">="
        case sameMajor = "^"
        case sameMinor = "~"

        init?(_ value: FlagValue) {
            guard let text = value.string, text.utf8.count <= 2 else { return nil }
            self.init(rawValue: text)
        }

        func holds(_ left: SemanticVersion, _ right: SemanticVersion) -> Bool {
            switch self {
            case .equal: !left.precedes(right) && !right.precedes(left)
            case .notEqual: left.precedes(right) || right.precedes(left)
            case .less: left.precedes(right)
            case .lessOrEqual: !right.precedes(left)
            case .greater: right.precedes(left)
            case .greaterOrEqual: !left.precedes(right)
            case .sameMajor: left.core[0] == right.core[0]
            case .sameMinor: left.core[..<2] == right.core[..<2]
            }
        }
    }

    /// Numbers stay text, because they may have any number of digits.
    private typealias Identifier = ArraySlice<UInt8>

    /// Major, minor and patch.
    private let core: [Identifier]
    private let prerelease: [Identifier]

    init?(_ value: FlagValue) {
        guard value.array == nil, value.asString.utf8.count <= FlagLimits.keyBytesMax else {
            return nil
        }
        var text = Array(value.asString.utf8)[...]
        if text.first == UInt8(ascii: "v") || text.first == UInt8(ascii: "V") { text.removeFirst() }
        let build = Self.removeSuffix(from: &text, after: "+")
        let prerelease = Self.removeSuffix(from: &text, after: "-")
        let numbers = Self.identifiers(in: text)
        guard numbers.count <= 3, numbers.allSatisfy(Self.isNumber),
            (numbers + prerelease + build).allSatisfy(Self.isIdentifier),
            !(numbers + prerelease).contains(where: Self.hasLeadingZero)
        else { return nil }
        core = numbers + Array(repeating: [UInt8(ascii: "0")], count: 3 - numbers.count)
        self.prerelease = prerelease
    }

    private func precedes(_ other: SemanticVersion) -> Bool {
        guard core == other.core else {
            return core.lexicographicallyPrecedes(other.core, by: Self.precedes)
        }
        guard !prerelease.isEmpty, !other.prerelease.isEmpty else { return !prerelease.isEmpty }
        return prerelease.lexicographicallyPrecedes(other.prerelease, by: Self.precedes)
    }

    private static func precedes(_ left: Identifier, _ right: Identifier) -> Bool {
        guard isNumber(left) == isNumber(right) else { return isNumber(left) }
        if isNumber(left), left.count != right.count { return left.count < right.count }
        return left.lexicographicallyPrecedes(right)
    }

    private static func removeSuffix(
        from text: inout Identifier,
        after mark: Unicode.Scalar
    ) -> [Identifier] {
        guard let index = text.firstIndex(of: UInt8(ascii: mark)) else { return [] }
        defer { text = text[..<index] }
        return identifiers(in: text[(index + 1)...])
    }

    private static func identifiers(in text: Identifier) -> [Identifier] {
        text.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
    }

    private static func isNumber(_ text: Identifier) -> Bool {
        text.allSatisfy { (0x30...0x39).contains($0) }
    }

    private static func hasLeadingZero(_ text: Identifier) -> Bool {
        text.count > 1 && text.first == UInt8(ascii: "0") && isNumber(text)
    }

    private static func isIdentifier(_ text: Identifier) -> Bool {
        !text.isEmpty
            && text.allSatisfy { (byte: UInt8) in
                (0x30...0x39).contains(byte) || (0x61...0x7a).contains(byte | 0x20) || byte == 0x2d
            }
    }
}
