public import MartletBytes
internal import MartletJSON

extension ByteSlice {
    /// Whether a stored JSON value must be treated as invalid, because comparing its strings is too slow.
    ///
    /// A direct write to a system keyspace bypasses the check of `String.hasLongCombiningRun`. Earlier
    /// releases had no such check, so the strings that fail it may have 2 KiB outside ASCII in total.
    public var isCostlyJSON: Bool {
        var allowance = 2 << 10
        guard count > allowance else { return false }
        return JSONReader.containsString(in: array) { text in
            if text.hasLongCombiningRun { allowance -= text.utf8.count(where: { $0 >= 0x80 }) }
            return allowance < 0
        }
    }
}
