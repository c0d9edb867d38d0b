internal import MartletCServerLibraries
public import MartletModel

/// An XML element with its text and children, parsed by Expat.
///
/// Attributes are ignored.
public struct XMLTree: Sendable, Equatable {
    /// The deepest nesting that `init(parsing:)` accepts.
    public static let maxDepth = 32

    public let name: String
    public fileprivate(set) var text = ""
    public fileprivate(set) var children: [XMLTree] = []

    /// The first child with this name.
    public subscript(name: String) -> XMLTree? { children.first { $0.name == name } }

    public func all(_ name: String) -> [XMLTree] { children.filter { $0.name == name } }
}

/// Why a document was rejected.
///
/// It quotes nothing from the document.
public struct XMLError: Error, Equatable {
    public let reason: String
}

extension XMLTree {
    /// Parses a document and returns its root.
    ///
    /// A document type declaration is an error, so no entity can be defined, expanded or fetched.
    public init(parsing document: ByteSlice) throws(XMLError) {
        guard let count = Int32(exactly: document.count), let parser = XML_ParserCreate(nil) else {
            throw XMLError(reason: "out of memory")
        }
        defer { XML_ParserFree(parser) }
        XML_SetElementHandler(
            parser,
            { state, name, _ in
                TreeBuilder.with(state) { $0.open(name.map { String(cString: $0) }) }
            },
            { state, _ in TreeBuilder.with(state) { $0.close() } }
        )
        XML_SetCharacterDataHandler(parser) { state, text, count in
            let bytes = UnsafeRawBufferPointer(start: text, count: Int(count))
            TreeBuilder.with(state) { $0.append(String(decoding: bytes, as: UTF8.self)) }
        }
        XML_SetStartDoctypeDeclHandler(parser) { state, _, _, _, _ in
            TreeBuilder.with(state) { $0.fail("a document type declaration is not allowed") }
        }
        var builder = TreeBuilder(parser: parser)
        let status = withUnsafeMutablePointer(to: &builder) { state in
            XML_SetUserData(parser, state)
            return document.withUnsafeBytes {
                XML_Parse(parser, $0.baseAddress?.assumingMemoryBound(to: CChar.self), count, 1)
            }
        }
        guard status == XML_STATUS_OK, let root = builder.root else {
            let reason = XML_ErrorString(XML_GetErrorCode(parser)).map { String(cString: $0) }
            throw XMLError(reason: builder.failure ?? reason ?? "no element found")
        }
        self = root
    }
}

/// The state of Expat's callbacks, some of which still arrive after the parser is stopped.
private struct TreeBuilder {
    let parser: XML_Parser
    var stack: [XMLTree] = []
    var root: XMLTree?
    var failure: String?

    static func with(_ state: UnsafeMutableRawPointer?, _ body: (inout TreeBuilder) -> Void) {
        guard let builder = state?.assumingMemoryBound(to: TreeBuilder.self),
            builder.pointee.failure == nil
        else { return }
        body(&builder.pointee)
    }

    mutating func open(_ name: String?) {
        guard stack.count < XMLTree.maxDepth else {
            return fail("elements are nested deeper than \(XMLTree.maxDepth) levels")
        }
        stack.append(XMLTree(name: name ?? ""))
    }

    mutating func append(_ text: String) {
        if !stack.isEmpty { stack[stack.count - 1].text += text }
    }

    mutating func close() {
        guard let element = stack.popLast() else { return }
        if stack.isEmpty {
            root = element
        } else {
            stack[stack.count - 1].children.append(element)
        }
    }

    mutating func fail(_ reason: String) {
        failure = reason
        XML_StopParser(parser, 0)
    }
}
