internal import MartletModel

/// Reads a regular expression in RE2's syntax, which is what Kafka's brokers understand.
///
/// Whether a repetition is greedy makes no difference to whether a whole name matches, nor do flags but
/// `i`: a name is one line.
///
/// Source: https://github.com/google/re2/wiki/Syntax
struct PatternParser {
    private let text: [Unicode.Scalar]
    private var place = 0
    private var depth = 0
    private var ignoresCase = false

    static func parse(_ pattern: ByteSlice) throws(PatternFault) -> PatternNode {
        var parser = PatternParser(pattern)
        let node = try parser.choice()
        guard parser.place == parser.text.count else { throw PatternFault("unmatched )") }
        return node
    }

    private init(_ pattern: ByteSlice) { text = Array(pattern.text.unicodeScalars) }

    private var next: Unicode.Scalar? { place < text.count ? text[place] : nil }

    private mutating func skip(_ wanted: String) -> Bool {
        let scalars = Array(wanted.unicodeScalars)
        guard text[place...].starts(with: scalars) else { return false }
        place += scalars.count
        return true
    }

    private mutating func take() throws(PatternFault) -> Unicode.Scalar {
        guard let next else { throw PatternFault("unexpected end of pattern") }
        place += 1
        return next
    }

    private mutating func choice() throws(PatternFault) -> PatternNode {
        var choices = [try sequence()]
        while skip("|") { choices.append(try sequence()) }
        return choices.count == 1 ? choices[0] : .choice(choices)
    }

    private mutating func sequence() throws(PatternFault) -> PatternNode {
        var nodes: [PatternNode] = []
        while let next, next != "|", next != ")" {
            if skip("\\Q") {
                while place < text.count, !skip("\\E") { nodes.append(.one(literal(try take()))) }
                // A following quantifier applies only to the last quoted character.
                if let last = nodes.popLast() { nodes.append(try repeated(last)) }
                continue
            }
            guard let node = try atom() else { continue }
            nodes.append(try repeated(node))
        }
        return nodes.count == 1 ? nodes[0] : .sequence(nodes)
    }

    private mutating func repeated(_ node: PatternNode) throws(PatternFault) -> PatternNode {
        guard let range = try repetition() else { return node }
        _ = skip("?")
        guard try repetition() == nil else { throw PatternFault("nested repetition operator") }
        return .repetition(node, atLeast: range.atLeast, atMost: range.atMost)
    }

    private mutating func repetition() throws(PatternFault) -> (atLeast: Int, atMost: Int?)? {
        if skip("*") { return (0, nil) }
        if skip("+") { return (1, nil) }
        if skip("?") { return (0, 1) }
        // A brace that does not start a valid count is a literal.
        let start = place
        guard skip("{"), let atLeast = number() else {
            place = start
            return nil
        }
        var atMost: Int? = atLeast
        if skip(",") { atMost = number() }
        guard skip("}") else {
            place = start
            return nil
        }
        guard max(atLeast, atMost ?? 0) <= CoordinatorLimits.patternRepetitionsMax,
            atMost ?? .max >= atLeast
        else { throw PatternFault("invalid repeat count") }
        return (atLeast, atMost)
    }

    private mutating func number() -> Int? {
        var digits = ""
        while let next, CharacterSet.digits.contains(next), digits.count < 9 {
            digits.unicodeScalars.append(next)
            place += 1
        }
        return Int(digits)
    }

    /// Parses an atom; nil for a group that only sets flags.
    private mutating func atom() throws(PatternFault) -> PatternNode? {
        if skip("(") { return try group() }
        if skip("[") { return .one(try characterClass()) }
        if skip("\\") { return try escape() }
        let character = try take()
        guard character != "*", character != "+", character != "?" else {
            throw PatternFault("nothing to repeat before \(character)")
        }
        if character == "." { return .one(.all) }
        return Self.claims[character].map { .claim($0) } ?? .one(literal(character))
    }

    private func literal(_ character: Unicode.Scalar) -> CharacterSet {
        let set = CharacterSet(character)
        return ignoresCase ? set.withBothCases : set
    }

    private mutating func group() throws(PatternFault) -> PatternNode? {
        let ignoredCase = ignoresCase
        if skip("?") {
            if skip("P<") || skip("<") {
                while try take() != ">" {}
            } else if try flags() {
                // The flags apply until the enclosing group ends.
                return nil
            }
        }
        depth += 1
        guard depth <= CoordinatorLimits.patternDepthMax else {
            throw PatternFault("groups nested too deeply")
        }
        let node = try choice()
        guard skip(")") else { throw PatternFault("missing )") }
        depth -= 1
        ignoresCase = ignoredCase
        return node
    }

    /// Parses flags; true for `(?flags)` and false for `(?flags:`.
    private mutating func flags() throws(PatternFault) -> Bool {
        var isSet = true
        while true {
            let flag = try take()
            if flag == ":" || flag == ")" { return flag == ")" }
            if flag == "i" { ignoresCase = isSet }
            if flag == "-" { isSet = false }
            guard "imsU-".unicodeScalars.contains(flag) else {
                throw PatternFault("unsupported syntax after (?")
            }
        }
    }

    private mutating func escape() throws(PatternFault) -> PatternNode {
        guard let next, let claim = Self.escapedClaims[next] else { return .one(try escapedSet()) }
        place += 1
        return .claim(claim)
    }

    /// Parses the escape after a backslash, inside or outside a class.
    private mutating func escapedSet() throws(PatternFault) -> CharacterSet {
        if skip("x") { return literal(try hexadecimal()) }
        if skip("p") { return try category() }
        if skip("P") { return try category().inverted }
        let character = try take()
        if let set = Self.escapedSets[character] { return set }
        guard !CharacterSet.ofWords.contains(character) || character == "_" else {
            throw PatternFault("invalid escape \\\(character)")
        }
        return literal(character)
    }

    private mutating func hexadecimal() throws(PatternFault) -> Unicode.Scalar {
        var digits = ""
        if skip("{") {
            while !skip("}") { digits.unicodeScalars.append(try take()) }
        } else {
            for _ in 0..<2 { digits.unicodeScalars.append(try take()) }
        }
        guard let value = UInt32(digits, radix: 16), let character = Unicode.Scalar(value) else {
            throw PatternFault("invalid code point \\x\(digits)")
        }
        return character
    }

    private mutating func category() throws(PatternFault) -> CharacterSet {
        var name = ""
        if skip("{") {
            while !skip("}") { name.unicodeScalars.append(try take()) }
        } else {
            name.unicodeScalars.append(try take())
        }
        guard let set = Self.categories[name] else {
            throw PatternFault("unknown character class \\p{\(name)}")
        }
        return set
    }

    /// Parses a character class after its opening bracket.
    private mutating func characterClass() throws(PatternFault) -> CharacterSet {
        let isInverted = skip("^")
        var set = CharacterSet.none
        var isFirst = true
        while isFirst || next != "]" {
            isFirst = false
            set = set.union(try member())
        }
        place += 1
        return isInverted ? set.inverted : set
    }

    private mutating func member() throws(PatternFault) -> CharacterSet {
        if skip("[:") { return try namedClass() }
        let first = try take()
        if first == "\\" {
            guard let next, next == "x" || !CharacterSet.ofWords.contains(next) else {
                return try escapedSet()
            }
        }
        let lower = first == "\\" ? try escapedCharacter() : first
        guard next == "-", place + 1 < text.count, text[place + 1] != "]" else {
            return literal(lower)
        }
        place += 1
        let last = try take()
        let upper = last == "\\" ? try escapedCharacter() : last
        guard lower <= upper else { throw PatternFault("invalid character range") }
        let set = CharacterSet(lower...upper)
        return ignoresCase ? set.withBothCases : set
    }

    private mutating func escapedCharacter() throws(PatternFault) -> Unicode.Scalar {
        skip("x") ? try hexadecimal() : try take()
    }

    private mutating func namedClass() throws(PatternFault) -> CharacterSet {
        let isInverted = skip("^")
        var name = ""
        while !skip(":]") { name.unicodeScalars.append(try take()) }
        guard let set = Self.classes[name] else {
            throw PatternFault("unknown character class [:\(name):]")
        }
        return isInverted ? set.inverted : set
    }
}

extension PatternParser {
    private static let claims: [Unicode.Scalar: PatternClaim] = ["^": .start, "$": .end]

    private static let escapedClaims: [Unicode.Scalar: PatternClaim] = [
        "A": .start, "z": .end, "b": .wordBoundary, "B": .noWordBoundary,
    ]

    private static let escapedSets: [Unicode.Scalar: CharacterSet] = [
        "d": .digits, "D": CharacterSet.digits.inverted,
        "s": .spaces, "S": CharacterSet.spaces.inverted,
        "w": .ofWords, "W": CharacterSet.ofWords.inverted,
        "a": CharacterSet("\u{7}"), "f": CharacterSet("\u{c}"), "n": CharacterSet("\n"),
        "r": CharacterSet("\r"), "t": CharacterSet("\t"), "v": CharacterSet("\u{b}"),
    ]

    /// The Unicode categories, restricted to characters that are valid in topic names.
    private static let categories: [String: CharacterSet] = [
        "L": .letters, "Latin": .letters, "Lu": .uppercase, "Ll": .lowercase,
        "N": .digits, "Nd": .digits,
        "P": CharacterSet("-"...".").union(CharacterSet("_")),
        "Pc": CharacterSet("_"), "Pd": CharacterSet("-"), "Po": CharacterSet("."),
    ]

    private static let classes: [String: CharacterSet] = [
        "alnum": CharacterSet.letters.union(.digits), "alpha": .letters, "ascii": .all,
        "digit": .digits, "lower": .lowercase, "upper": .uppercase, "space": .spaces,
        "punct": CharacterSet("!"..."/").union(CharacterSet(":"..."@"))
            .union(CharacterSet("["..."`")).union(CharacterSet("{"..."~")),
        "word": .ofWords,
        "xdigit": CharacterSet.digits.union(CharacterSet("a"..."f")).union(CharacterSet("A"..."F")),
    ]
}

extension CharacterSet {
    fileprivate func contains(_ character: Unicode.Scalar) -> Bool {
        character.isASCII && contains(UInt8(character.value))
    }
}
