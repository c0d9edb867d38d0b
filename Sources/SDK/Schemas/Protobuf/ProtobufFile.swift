internal import MartletModel

/// The content of a `FileDescriptorProto` that libprotobuf produced, with uninterpreted options.
///
/// Type names are as written after parsing, and fully qualified with a leading dot after linking. The
/// numbers in the initializers are the field numbers of descriptor.proto.
struct ProtobufFile: Sendable {
    /// `FieldDescriptorProto.Type`; the case names are the keywords of the scalar types.
    enum FieldType: Int {
        case double = 1
        case float, int64, uint64, int32, fixed64, fixed32, bool, string, group, message, bytes
        case uint32, enumeration, sfixed32, sfixed64, sint32, sint64
    }

    enum Label: Int {
        case optional = 1
        case required, repeated
    }

    struct Field {
        var name: String
        var number: Int

        /// Nil where the source has no label: in a oneof, and for plain proto3 fields.
        var label: Label?

        /// Before linking, enums also have the type `message`.
        var type: FieldType
        var typeName: String
        var extendee: String?
        var defaultValue: ByteSlice?
        var jsonName: String?

        /// An index into the message's oneofs; nil for the synthetic oneof of a proto3 `optional`.
        var oneof: Int?
        var options: [ProtobufOption]

        init(_ proto: ProtobufFields, isProto3: Bool) throws {
            name = proto.string(1) ?? ""
            number = proto.integer(3) ?? 0
            type = proto.integer(5).flatMap(FieldType.init) ?? .message
            typeName = proto.string(6) ?? "\(type)"
            extendee = proto.string(2)
            defaultValue = proto.slices(7).last
            jsonName = proto.string(10)
            options = try ProtobufOption.list(in: proto, field: 8)
            let isProto3Optional = proto.integer(17) == 1
            oneof = isProto3Optional ? nil : proto.integer(9)
            label = proto.integer(4).flatMap(Label.init)
            if oneof != nil || isProto3 && label == .optional && !isProto3Optional { label = nil }
        }
    }

    /// A oneof or an enum constant.
    struct Member {
        var name: String
        var number = 0
        var options: [ProtobufOption]
    }

    struct NumberRange {
        var first: Int
        var last: Int
        var options: [ProtobufOption] = []
    }

    struct Message: Sendable {
        var name: String

        /// With a leading dot, like a linked field's `typeName`.
        var fullName: String
        var package: String
        var fields: [Field]
        var oneofs: [Member]
        var messages: [Message]
        var enums: [Enum]
        var extensions: [Field]
        var extensionRanges: [NumberRange]
        var reservedRanges: [NumberRange]
        var reservedNames: [String]
        var options: [ProtobufOption]

        /// Whether this is the entry type of a map, be it generated or declared with `map_entry`.
        var isMapEntry: Bool

        /// Whether the parser generated this type for `map<K, V>`.
        var isGeneratedMapEntry: Bool

        init(_ proto: ProtobufFields, scope: String, package: String, isProto3: Bool) throws {
            name = proto.string(1) ?? ""
            let fullName = "\(scope).\(name)"
            self.fullName = fullName
            self.package = package
            fields = try proto.messages(2).map { try Field($0, isProto3: isProto3) }
            extensions = try proto.messages(6).map { try Field($0, isProto3: isProto3) }
            oneofs = try proto.messages(8).map {
                Member(name: $0.string(1) ?? "", options: try ProtobufOption.list(in: $0, field: 2))
            }
            messages = try proto.messages(3).map {
                try Message($0, scope: fullName, package: package, isProto3: isProto3)
            }
            enums = try proto.messages(4).map { try Enum($0, scope: fullName) }
            extensionRanges = try Self.ranges(proto.messages(5))
            reservedRanges = try Self.ranges(proto.messages(9))
            reservedNames = proto.slices(10).map(\.text)
            options = try ProtobufOption.list(in: proto, field: 7)
            isGeneratedMapEntry = try proto.messages(7).last?.integer(7) == 1
            isMapEntry = isGeneratedMapEntry || options.contains(.init("map_entry", "true"))
        }

        private static func ranges(_ protos: [ProtobufFields]) throws -> [NumberRange] {
            try protos.map {
                NumberRange(
                    first: $0.integer(1) ?? 0,
                    last: ($0.integer(2) ?? 0) - 1,
                    options: try ProtobufOption.list(in: $0, field: 3)
                )
            }
        }
    }

    struct Enum {
        var name: String
        var fullName: String
        var constants: [Member]
        var reservedRanges: [NumberRange]
        var reservedNames: [String]
        var options: [ProtobufOption]

        init(_ proto: ProtobufFields, scope: String) throws {
            name = proto.string(1) ?? ""
            fullName = "\(scope).\(name)"
            constants = try proto.messages(2).map {
                Member(
                    name: $0.string(1) ?? "",
                    number: $0.integer(2) ?? 0,
                    options: try ProtobufOption.list(in: $0, field: 3)
                )
            }
            reservedRanges = try proto.messages(4).map {
                NumberRange(first: $0.integer(1) ?? 0, last: $0.integer(2) ?? 0)
            }
            reservedNames = proto.slices(5).map(\.text)
            options = try ProtobufOption.list(in: proto, field: 3)
        }
    }

    struct Service {
        var name: String
        var methods: [(signature: String, options: [ProtobufOption])]
        var options: [ProtobufOption]

        init(_ proto: ProtobufFields) throws {
            name = proto.string(1) ?? ""
            options = try ProtobufOption.list(in: proto, field: 3)
            methods = try proto.messages(2).map { method in
                let input = (method.integer(5) == 1 ? "stream " : "") + (method.string(2) ?? "")
                let output = (method.integer(6) == 1 ? "stream " : "") + (method.string(3) ?? "")
                return (
                    "\(method.string(1) ?? "") (\(input)) returns (\(output))",
                    try ProtobufOption.list(in: method, field: 4)
                )
            }
        }
    }

    var syntax: String?
    var package: String
    var imports: [(path: String, isPublic: Bool)]
    var messages: [Message]
    var enums: [Enum]
    var extensions: [Field]
    var services: [Service]
    var options: [ProtobufOption]

    /// The qualified name of the package with a leading dot, or empty without a package.
    var scope: String { package.isEmpty ? "" : ".\(package)" }

    init(_ bytes: ByteSlice) throws {
        let proto = try ProtobufFields(bytes)
        let package = proto.string(2) ?? ""
        let scope = package.isEmpty ? "" : ".\(package)"
        let isProto3 = proto.string(12) == "proto3"
        let publicImports = Set(proto.integers(10))
        syntax = proto.string(12)
        self.package = package
        imports = proto.slices(3).enumerated().map { ($1.text, publicImports.contains($0)) }
        messages = try proto.messages(4).map {
            try Message($0, scope: scope, package: package, isProto3: isProto3)
        }
        enums = try proto.messages(5).map { try Enum($0, scope: scope) }
        extensions = try proto.messages(7).map { try Field($0, isProto3: isProto3) }
        services = try proto.messages(6).map(Service.init)
        options = try ProtobufOption.list(in: proto, field: 8)
    }
}
