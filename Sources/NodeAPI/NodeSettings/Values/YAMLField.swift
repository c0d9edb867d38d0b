internal import MartletFormats

/// A value in a YAML or JSON file, which knows its place for error messages.
public struct YAMLField {
    private static let rangeFix = "use a value in that range"

    private let file: String

    /// Such as `topics[0].partitions`; empty for the document.
    private let path: String
    private let line: Int
    private let node: YAMLNode

    public static func document(_ text: String, file: String) throws(CLIError) -> YAMLField {
        do {
            let root = try YAMLNode.parse(text)
            return YAMLField(file: file, path: "", line: root.line, node: root)
        } catch {
            throw syntaxError(error, in: text, file: file)
        }
    }

    /// The documents that are not empty.
    public static func documents(_ text: String, file: String) throws(CLIError) -> [YAMLField] {
        do throws(YAMLError) {
            return try YAMLNode.documents(text).filter { $0.content != .null }.map {
                YAMLField(file: file, path: "", line: $0.line, node: $0)
            }
        } catch {
            throw syntaxError(error, in: text, file: file)
        }
    }

    private static func syntaxError(_ error: YAMLError, in text: String, file: String) -> CLIError {
        let fix =
            if text.contains("\u{a0}") {
                "replace the file's non-breaking spaces with spaces"
            } else if text.contains("```") {
                "remove the ``` lines around the YAML"
            } else if text.split(whereSeparator: \.isNewline).contains(where: isTabIndented) {
                "indent with spaces, not tabs"
            } else {
                "check this line and the one before; each field is written 'name: value'"
            }
        return CLIError(
            failure: "\(file):\(error.line): invalid YAML",
            cause: error.reason,
            fix: fix
        )
    }

    private static func isTabIndented(_ line: Substring) -> Bool {
        line.prefix(while: \.isWhitespace).contains("\t")
    }

    public var isMapping: Bool { if case .mapping = node.content { true } else { false } }

    /// Nil if the field is absent or null.
    public subscript(key: String) -> YAMLField? {
        guard case .mapping(let entries) = node.content,
            let entry = entries.first(where: { $0.key == key }), entry.value.content != .null
        else { return nil }
        return child(entry)
    }

    /// A key may be a user that is written as `NAME:PASSWORD`.
    private func child(_ entry: YAMLNode.Entry) -> YAMLField {
        let key = Redaction.user(entry.key)
        let path = path.isEmpty ? key : "\(path).\(key)"
        return YAMLField(file: file, path: path, line: entry.line, node: entry.value)
    }

    public func required(_ key: String, example: String) throws(CLIError) -> YAMLField {
        if let field = self[key] { return field }
        throw CLIError(
            failure: "\(file):\(line): missing field '\(path.isEmpty ? key : "\(path).\(key)")'",
            cause: "it is required and has no default",
            fix: "add it, for example '\(key): \(example)'"
        )
    }

    public func invalid(_ cause: String, fix: String = "correct the value") -> CLIError {
        var subject = path.isEmpty ? "document" : path
        // A document that is one word may be a password file.
        if case .scalar(let text) = node.content, !path.isEmpty, !path.contains("password") {
            let shown = path.contains("user") ? Redaction.user(text) : text
            subject += " '\(shown.prefix(60))'"
        }
        return CLIError(
            failure: "\(file):\(line): invalid \(subject)",
            cause: cause,
            fix: fix
        )
    }

    /// Throws unless this is a mapping whose keys are all `known` and have values.
    ///
    /// With `allowsExtensions`, keys that start with `x-` are ignored, so that they can hold anchors.
    public func expectFields(_ known: [String], allowsExtensions: Bool = false) throws(CLIError) {
        let list = known.joined(separator: ", ")
        guard case .mapping(let entries) = node.content else {
            throw invalid(
                (node.content == .null ? "it is empty; " : "") + "expected fields among \(list)",
                fix: "write each as 'name: value' on its own line, with a space after the colon"
            )
        }
        for entry in entries where !allowsExtensions || !entry.key.hasPrefix("x-") {
            guard known.contains(entry.key) else {
                let similar = Suggestion.nearest(to: entry.key, among: known)
                let isBadlyIndented = entry.key.contains("\u{a0}")
                throw CLIError(
                    failure:
                        "\(file):\(entry.line): unknown field '\(child(entry).path)'",
                    cause: "the fields here are \(list)",
                    fix: isBadlyIndented
                        ? "replace this line's non-breaking spaces with spaces"
                        : similar.map { "did you mean '\($0)'?" }
                            ?? "remove it, or check its indentation"
                )
            }
            guard entry.value.content != .null else {
                throw child(entry).invalid(
                    "it has no value",
                    fix: "add the value, indent the lines that belong to it, or remove it"
                )
            }
        }
    }

    public func items() throws(CLIError) -> [YAMLField] {
        guard case .sequence(let nodes) = node.content else {
            throw invalid("expected a list", fix: "start each item with '- '")
        }
        return nodes.enumerated().map {
            YAMLField(file: file, path: "\(path)[\($0)]", line: $1.line, node: $1)
        }
    }

    /// The fields of a mapping whose keys the user chooses; each must have a value.
    public func entries() throws(CLIError) -> [(key: String, value: YAMLField)] {
        guard case .mapping(let entries) = node.content else {
            throw invalid("expected fields", fix: "write each as 'name: value' on its own line")
        }
        try expectFields(entries.map(\.key))
        for entry in entries { try child(entry).requireUnaltered(entry.key) }
        return entries.map { ($0.key, child($0)) }
    }

    /// Decoding the file has replaced invalid bytes with U+FFFD, which is harmless only in comments.
    private func requireUnaltered(_ text: String) throws(CLIError) {
        guard text.unicodeScalars.contains("\u{fffd}") else { return }
        throw invalid("it is not valid UTF-8", fix: "save the file as UTF-8")
    }

    public func text() throws(CLIError) -> String {
        guard case .scalar(let text) = node.content else {
            throw invalid("expected a single value")
        }
        try requireUnaltered(text)
        return text
    }

    /// The text for a parser of command-line values, with `0x10` and `1e3` in decimal digits.
    public func argument() throws(CLIError) -> String {
        let text = try text()
        return text.contains(where: \.isLetter) ? node.integer?.description ?? text : text
    }

    /// The value without the spaces that quoting can leave, and without digit separators.
    public func word() throws(CLIError) -> String {
        try text().split(whereSeparator: \.isWhitespace).joined(separator: " ")
            .filter { $0 != "_" }.lowercased()
    }

    public func choice(among choices: [String]) throws(CLIError) -> String {
        let word = try word()
        if choices.contains(word) { return word }
        throw invalid(
            "expected one of \(choices.joined(separator: ", "))",
            fix: Suggestion.nearest(to: word, among: choices).map { "did you mean '\($0)'?" }
                ?? "correct the value"
        )
    }

    public func flag() throws(CLIError) -> Bool {
        switch try word() {
        case "true", "yes", "on": return true
        case "false", "no", "off": return false
        default: throw invalid("expected true or false")
        }
    }

    public func integer(in range: ClosedRange<Int>) throws(CLIError) -> Int {
        let parsed: Int? = Int(try word()) ?? node.integer
        guard let number = parsed, range.contains(number) else {
            throw invalid(
                "expected a whole number from \(range.lowerBound) to \(range.upperBound)",
                fix: parsed == nil ? "write digits only, such as 10000 or 10_000" : Self.rangeFix
            )
        }
        return number
    }

    public func number(in range: ClosedRange<Double>) throws(CLIError) -> Double {
        let parsed: Double? = Double(try word()) ?? node.integer.map { Double($0) }
        guard let number = parsed, range.contains(number) else {
            throw invalid(
                "expected a number from \(Self.text(range.lowerBound)) to "
                    + Self.text(range.upperBound),
                fix: parsed == nil
                    ? "write it without a unit or commas, such as 2500 or 0.5" : Self.rangeFix
            )
        }
        return number
    }

    /// Reads `20%` or `0.2`.
    public func fraction() throws(CLIError) -> Double {
        let word = try word().filter { $0 != " " }
        let number = word.hasSuffix("%") ? Double(word.dropLast()).map { $0 / 100 } : Double(word)
        guard let number, number > 0, number <= 1 else {
            throw invalid("expected a share above 0% and up to 100%", fix: "write it like 20%")
        }
        return number
    }

    public func bytes(in range: ClosedRange<Int>) throws(CLIError) -> Int {
        let parsed: Int? = ByteSize.bytes(in: try word()) ?? node.integer
        guard let bytes = parsed, range.contains(bytes) else {
            throw invalid(
                "expected a size from \(range.lowerBound) to \(range.upperBound) bytes",
                fix: parsed == nil
                    ? "write a whole number with an optional unit, such as 512, 4KiB or 1MB"
                    : Self.rangeFix
            )
        }
        return bytes
    }

    /// A number for an error message, without a fraction if it has none.
    public static func text(_ number: Double) -> String {
        Int(exactly: number).map { "\($0)" } ?? "\(number)"
    }
}
