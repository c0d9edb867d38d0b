/// The rules for keys, which are the same in every store so that objects can be copied between them.
///
/// A key is one or more components separated by `/`. A component is not empty, `.` or `..`, has no
/// ASCII control character, and does not end with `~`, which marks a directory store's temporary files.
/// Callers must also avoid using both `a` and `a/b`, which a directory cannot hold.
public enum ObjectKey {
    /// Returns the components of a valid key.
    @discardableResult
    public static func validate(_ key: String) throws(ObjectStoreError) -> [String] {
        guard key.utf8.count <= ObjectLimits.maxKeyBytes else {
            throw invalid(key, "it is longer than \(ObjectLimits.maxKeyBytes) bytes")
        }
        let components = split(key)
        if let problem = components.lazy.compactMap(problem(of:)).first {
            throw invalid(key, problem)
        }
        return components
    }

    /// Returns the folders that a listing's prefix names, and the start of a name that follows them.
    @discardableResult
    public static func validate(
        prefix: String
    ) throws(ObjectStoreError) -> (
        folders: [String], partial: String
    ) {
        var folders = split(prefix)
        let partial = folders.removeLast()
        if !folders.isEmpty { try validate(folders.joined(separator: "/")) }
        return (folders, partial)
    }

    public static func isValid(_ key: String) -> Bool { (try? validate(key)) != nil }

    /// Percent-encodes any nonempty name as one key component; different names stay different.
    ///
    /// The result can exceed `ObjectLimits.maxComponentBytes`.
    public static func escape(_ name: String) -> String {
        let kept = name == "." || name == ".." ? "" : "-_."
        return percentEncoded(name, keeping: kept)
    }

    /// Encodes each byte as `%XX`, except ASCII letters, digits and the characters in `kept`.
    public static func percentEncoded(_ text: String, keeping kept: String) -> String {
        var result = ""
        for byte in text.utf8 {
            let character = Character(Unicode.Scalar(byte))
            if character.isASCII,
                character.isLetter || character.isNumber || kept.contains(character)
            {
                result.append(character)
            } else {
                result += (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
            }
        }
        return result
    }

    /// Splits by bytes, because a combining mark forms one character with the slash before it.
    private static func split(_ key: String) -> [String] {
        key.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
            .map { String(decoding: $0, as: UTF8.self) }
    }

    static func problem(of component: String) -> String? {
        let bytes = component.utf8
        if bytes.isEmpty { return "it has an empty component" }
        if component == "." || component == ".." { return "it has a '\(component)' component" }
        if bytes.contains(where: { $0 < 0x20 || $0 == 0x7f }) {
            return "it has a control character"
        }
        if bytes.last == UInt8(ascii: "~") { return "a component ends with '~'" }
        guard bytes.count > ObjectLimits.maxComponentBytes else { return nil }
        return "a component is longer than \(ObjectLimits.maxComponentBytes) bytes"
    }

    private static func invalid(_ key: String, _ problem: String) -> ObjectStoreError {
        let excerpt = String(key.prefix(100)).debugDescription
        return ObjectStoreError(.invalidKey, "invalid object key \(excerpt): \(problem)")
    }
}
