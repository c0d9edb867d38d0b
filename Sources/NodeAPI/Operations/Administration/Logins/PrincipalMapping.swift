internal import MartletCQueryLibraries

/// Kafka's `ssl.principal.mapping.rules` (KIP-371), which derive a user from a certificate's subject.
///
/// A rule is `DEFAULT`, which keeps the subject, or `RULE:pattern/replacement/` with an optional `L` or `U`
/// that changes the case. The first rule whose pattern matches the whole subject applies.
public struct PrincipalMapping {
    private struct Problem: Error { let reason: String }

    /// Nil stands for `DEFAULT`.
    private typealias Rule = (substitution: Substitution, flag: String)?

    private let rules: [Rule]

    /// Invalid rules map no subject.
    public init(_ text: String) { rules = (try? Self.parse(text)) ?? [] }

    /// Returns why the rules are invalid, or nil.
    static func problem(in text: String) -> String? {
        do throws(Problem) { _ = try parse(text) } catch { return error.reason }
        return nil
    }

    /// Returns nil if no rule matches, or if one exceeds its limits before another has matched.
    public func user(of subject: String) -> String? {
        for rule in rules {
            guard let rule else { return subject }
            guard let isMatch = rule.substitution.matchesWhole(subject) else { return nil }
            guard isMatch else { continue }
            let name = rule.substitution.apply(to: subject)
            return rule.flag == "L"
                ? name?.lowercased() : rule.flag == "U" ? name?.uppercased() : name
        }
        return nil
    }

    private static func parse(_ text: String) throws(Problem) -> [Rule] {
        let syntax = Problem(
            reason: "expected a list of DEFAULT and RULE:pattern/replacement/[L|U]"
        )
        var rest = ArraySlice(text.utf8)
        var rules: [Rule] = []
        while !rest.isEmpty {
            rest = rest.drop { $0 <= UInt8(ascii: " ") }
            guard rest.starts(with: "RULE:".utf8) else {
                let word = takeWord(from: &rest)
                guard word == "DEFAULT" || word.isEmpty else { throw syntax }
                if !word.isEmpty { rules.append(nil) }
                continue
            }
            rest = rest.dropFirst("RULE:".utf8.count)
            guard let pattern = takeField(from: &rest), let replacement = takeField(from: &rest),
                case let flag = takeWord(from: &rest), ["", "L", "U"].contains(flag)
            else { throw syntax }
            guard let substitution = Substitution(pattern, replacement) else {
                throw Problem(
                    reason: "rule \(rules.count + 1) has an invalid pattern or replacement"
                )
            }
            rules.append((substitution, flag))
        }
        guard !rules.isEmpty else { throw syntax }
        return rules
    }

    /// Consumes the text up to and including the next comma.
    private static func takeWord(from rest: inout ArraySlice<UInt8>) -> String {
        let word = rest.prefix { $0 != UInt8(ascii: ",") }
        rest = rest.dropFirst(word.count + 1)
        return SettingKind.string.canonical(String(decoding: word, as: UTF8.self))
    }

    /// Consumes the text up to and including the next slash that no backslash escapes.
    private static func takeField(from rest: inout ArraySlice<UInt8>) -> [UInt8]? {
        var field: [UInt8] = []
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "/") { return field }
            field.append(byte)
            if byte == UInt8(ascii: "\\"), let escaped = rest.popFirst() { field.append(escaped) }
        }
        return nil
    }
}

/// Java's `String.replaceAll` on PCRE2, which can limit backtracking.
private final class Substitution {
    private static let matchLimit: UInt32 = 10_000
    private static let subjectBytesMax = 1_024
    private static let dollar = UInt8(ascii: "$")

    private let code: OpaquePointer?
    private let data: OpaquePointer?
    private let context = pcre2_match_context_create_8(nil)
    private var template: [UInt8] = []

    init?(_ pattern: [UInt8], _ replacement: [UInt8]) {
        var (error, offset) = (Int32(0), 0)
        let options = UInt32(PCRE2_UTF) | UInt32(PCRE2_NEVER_BACKSLASH_C)
        code = pcre2_compile_8(pattern, pattern.count, options, &error, &offset, nil)
        data = code.flatMap { pcre2_match_data_create_from_pattern_8($0, nil) }
        guard data != nil, translate(replacement[...]) else { return nil }
        pcre2_set_match_limit_8(context, Self.matchLimit)
    }

    deinit {
        pcre2_match_context_free_8(context)
        pcre2_match_data_free_8(data)
        pcre2_code_free_8(code)
    }

    /// Returns nil if that cannot be decided within the limits.
    func matchesWhole(_ text: String) -> Bool? {
        guard text.utf8.count <= Self.subjectBytesMax else { return nil }
        let options = UInt32(PCRE2_ANCHORED) | UInt32(PCRE2_ENDANCHORED)
        let result = pcre2_match_8(
            code,
            Array(text.utf8),
            text.utf8.count,
            0,
            options,
            data,
            context
        )
        return result >= 0 ? true : result == PCRE2_ERROR_NOMATCH ? false : nil
    }

    func apply(to text: String) -> String? {
        var output = [UInt8](repeating: 0, count: Self.subjectBytesMax)
        var count = output.count
        let options = UInt32(PCRE2_SUBSTITUTE_GLOBAL) | UInt32(PCRE2_SUBSTITUTE_UNSET_EMPTY)
        let result = pcre2_substitute_8(
            code,
            Array(text.utf8),
            text.utf8.count,
            0,
            options,
            data,
            context,
            template,
            template.count,
            &output,
            &count
        )
        return result > 0 ? String(validating: output.prefix(count), as: UTF8.self) : nil
    }

    /// Rewrites a replacement from Java's syntax; as in Kafka, a number that is no group stays as text.
    private func translate(_ replacement: ArraySlice<UInt8>) -> Bool {
        let groupCount = Int(pcre2_get_ovector_count_8(data))
        var rest = replacement
        while let byte = rest.popFirst() {
            if byte != Self.dollar {
                let literal = byte == UInt8(ascii: "\\") ? rest.popFirst() ?? byte : byte
                template += literal == Self.dollar ? [literal, literal] : [literal]
            } else if rest.first == UInt8(ascii: "{"),
                let end = rest.firstIndex(of: UInt8(ascii: "}"))
            {
                let name: [UInt8] = Array(rest[..<end].dropFirst()) + [0]
                guard pcre2_substring_number_from_name_8(code, name) > 0 else { return false }
                template.append(byte)
            } else {
                let digits = rest.prefix { (0x30...0x39).contains($0) }.map { Int($0) - 0x30 }
                guard !digits.isEmpty else { return false }
                var group: Int?
                for digit in digits {
                    guard case let longer = (group ?? 0) * 10 + digit, longer < groupCount else {
                        break
                    }
                    group = longer
                    rest.removeFirst()
                }
                template += (group.map { "${\($0)}" } ?? "$$").utf8
            }
        }
        return true
    }
}
