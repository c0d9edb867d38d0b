// JsonLogic's type conversions, which are those of JavaScript. Strings are compared by their bytes,
// because Swift's own comparison would equate different Unicode normal forms.
extension FlagValue {
    /// A result of arithmetic, as an integer if it is one.
    init(number: Double) {
        self = Int64(exactly: number).map(FlagValue.integer) ?? .double(number)
    }

    var isTruthy: Bool {
        switch self {
        case .null: false
        case .bool(let flag): flag
        case .integer(let number): number != 0
        case .double(let number): number != 0 && !number.isNaN
        case .string(let text): !text.isEmpty
        case .array(let items): !items.isEmpty
        case .object: true
        }
    }

    /// The value if it is a number without a fraction.
    package var wholeNumber: Int64? {
        if case .double(let number) = self { Int64(exactly: number) } else { integer }
    }

    /// The variant that a rule selects by returning this value.
    var variantName: String? { isNull || array != nil || object != nil ? nil : asString }

    var asNumber: Double {
        switch self {
        case .null: return 0
        case .bool(let flag): return flag ? 1 : 0
        case .integer(let number): return Double(number)
        case .double(let number): return number
        case .array(let items): return items.count > 1 ? .nan : items.first?.asNumber ?? 0
        case .object: return .nan
        case .string(let text):
            let words = text.utf8.split { $0 == 0x20 || (0x09...0x0d).contains($0) }
            guard let word = words.first else { return 0 }
            // `Double` would also accept "inf", "nan" and hexadecimal.
            guard words.count == 1, word.allSatisfy({ "0123456789+-.eE".utf8.contains($0) }) else {
                return .nan
            }
            return Double(String(decoding: word, as: UTF8.self)) ?? .nan
        }
    }

    var asString: String {
        switch self {
        case .null: "null"
        case .bool(let flag): String(flag)
        case .integer(let number): String(number)
        case .double(let number): Int64(exactly: number).map { String($0) } ?? number.description
        case .string(let text): text
        case .array(let items): items.map(\.asString).joined(separator: ",")
        case .object: "[object Object]"
        }
    }

    /// `===`, except that arrays and objects, which have no identity here, are compared by content.
    func isIdentical(to other: FlagValue) -> Bool {
        switch (self, other) {
        case (.string(let left), .string(let right)): left.utf8.elementsEqual(right.utf8)
        case (.integer(let left), .double(let right)), (.double(let right), .integer(let left)):
            Int64(exactly: right) == left
        case (.array(let left), .array(let right)):
            left.elementsEqual(right) { $0.isIdentical(to: $1) }
        case (.object(let left), .object(let right)):
            left.count == right.count
                && left.allSatisfy { right[$0.key]?.isIdentical(to: $0.value) == true }
        default: self == other
        }
    }

    /// `==`.
    func isLooselyEqual(to other: FlagValue) -> Bool {
        if isNull || other.isNull { return isNull && other.isNull }
        if isContainer, other.isContainer { return false }
        return order(to: other) == 0
    }

    /// Negative, zero or positive as this value is less than, equal to or greater than `other`.
    ///
    /// It is nil if either converts to NaN.
    func order(to other: FlagValue) -> Int? {
        if let left = wholeNumber, let right = other.wholeNumber {
            return left == right ? 0 : left < right ? -1 : 1
        }
        if isContainer || string != nil, other.isContainer || other.string != nil {
            let (left, right) = (asString.utf8, other.asString.utf8)
            return left.elementsEqual(right) ? 0 : left.lexicographicallyPrecedes(right) ? -1 : 1
        }
        let (left, right) = (asNumber, other.asNumber)
        return left == right ? 0 : left < right ? -1 : left > right ? 1 : nil
    }

    private var isContainer: Bool { array != nil || object != nil }
}
