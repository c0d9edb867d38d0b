internal import MartletModel

/// The name of a subject.
///
/// It is compared by its bytes, as ACLs and keys are; `String` would equate different Unicode forms.
struct SubjectName: Hashable, Comparable, CustomStringConvertible, Codable {
    let bytes: ByteSlice

    init(_ text: String) { bytes = ByteSlice(text) }

    init(from decoder: any Decoder) throws { self.init(try String(from: decoder)) }

    func encode(to encoder: any Encoder) throws { try description.encode(to: encoder) }

    var description: String { bytes.text }

    static func < (left: SubjectName, right: SubjectName) -> Bool { left.bytes < right.bytes }

    func hasPrefix(_ prefix: String) -> Bool { bytes.array.starts(with: prefix.utf8) }

    /// Throws unless a subject can be created with this name.
    func validate() throws(RegistryError) {
        let problem: String
        if !(1...RegistryLimits.nameBytes).contains(bytes.count) {
            problem = "it must have 1 to \(RegistryLimits.nameBytes) bytes"
        } else if description.unicodeScalars.contains(where: {
            $0.properties.generalCategory == .control
        }) {
            problem = "it has a control character"
        } else if hasPrefix(":.") || hasPrefix(":*:") {
            problem = "schema contexts are not supported; use a tenant for each context"
        } else if ["*", "__GLOBAL", "__EMPTY"].contains(description) {
            problem = "it is reserved"
        } else {
            return
        }
        throw RegistryError(.invalidSubject, "The subject name is not valid: \(problem)")
    }
}
