package import MartletModel

/// Bytes in JSON: a string if they are UTF-8, or else base64 in a field with a suffix.
package enum RecordText {
    package static let base64Suffix = "_base64"

    package static func field(_ name: String, _ bytes: ByteSlice?) -> OutputValue.Field {
        guard let bytes else { return OutputValue.Field(name: name, value: .null) }
        if let text = String(validating: bytes.array, as: UTF8.self) {
            return OutputValue.Field(name: name, value: .text(text))
        }
        let text = Base64.encode(bytes).text
        return OutputValue.Field(name: name + base64Suffix, value: .text(text))
    }
}
