internal import MartletModel

/// The fields that a join has read, because it reads those of a row again for each row of the other table.
final class FieldCache {
    private struct Key: Hashable {
        let text: ByteSlice
        let path: SQLValue
    }

    /// What an entry costs beyond its bytes.
    private static let entryBytes = 192

    private var values: [Key: SQLValue] = [:]
    private var byteCount = 0

    func value(
        at path: SQLValue,
        of text: ByteSlice,
        _ read: () throws -> SQLValue
    ) rethrows -> SQLValue {
        let key = Key(text: text, path: path)
        if let known = values[key] { return known }
        let value = try read()
        byteCount += text.count + path.byteCount + value.byteCount + Self.entryBytes
        if byteCount > Limits.fieldCacheBytesMax {
            (values, byteCount) = ([:], 0)
        } else {
            values[key] = value
        }
        return value
    }
}
