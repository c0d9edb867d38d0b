internal import MartletCQueryLibraries

/// Evaluates JSON Schema's regular expressions with PCRE2, which can limit backtracking.
enum RegularExpression {
    /// The backtracking steps for one match.
    private static let matchLimit: UInt32 = 10_000

    /// Makes PCRE2 read `\uXXXX`, `[]` and `$` as ECMAScript does.
    private static let options =
        UInt32(PCRE2_UTF) | UInt32(PCRE2_ALT_BSUX) | UInt32(PCRE2_ALLOW_EMPTY_CLASS)
        | UInt32(PCRE2_DOLLAR_ENDONLY)

    /// Whether a pattern is invalid in every dialect, as opposed to using syntax that PCRE2 lacks.
    static func isMalformed(_ pattern: String) -> Bool {
        var error: Int32 = 0
        pcre2_code_free_8(compile(pattern, options: options, error: &error))
        return [
            PCRE2_ERROR_END_BACKSLASH, PCRE2_ERROR_QUANTIFIER_OUT_OF_ORDER,
            PCRE2_ERROR_MISSING_SQUARE_BRACKET, PCRE2_ERROR_QUANTIFIER_INVALID,
            PCRE2_ERROR_MISSING_CLOSING_PARENTHESIS, PCRE2_ERROR_UNMATCHED_CLOSING_PARENTHESIS,
        ].contains(error)
    }

    /// Returns whether the pattern occurs in `text`, or nil if that cannot be decided within the limits.
    static func search(_ pattern: String, in text: String) -> Bool? {
        var error: Int32 = 0
        // An unanchored search would apply the limit to each starting position separately.
        guard max(pattern.utf8.count, text.utf8.count) <= SchemaLimits.nameBytes,
            let code = compile(
                "(?s:.*?)(?:\(pattern))",
                options: options | UInt32(PCRE2_ANCHORED),
                error: &error
            )
        else { return nil }
        let (data, context) = (pcre2_match_data_create_8(1, nil), pcre2_match_context_create_8(nil))
        defer {
            pcre2_match_context_free_8(context)
            pcre2_match_data_free_8(data)
            pcre2_code_free_8(code)
        }
        pcre2_set_match_limit_8(context, matchLimit)
        let result = pcre2_match_8(code, Array(text.utf8), text.utf8.count, 0, 0, data, context)
        return result >= 0 ? true : result == PCRE2_ERROR_NOMATCH ? false : nil
    }

    private static func compile(
        _ pattern: String,
        options: UInt32,
        error: inout Int32
    )
        -> OpaquePointer?
    {
        var offset = 0
        return pcre2_compile_8(
            Array(pattern.utf8),
            pattern.utf8.count,
            options,
            &error,
            &offset,
            nil
        )
    }
}
