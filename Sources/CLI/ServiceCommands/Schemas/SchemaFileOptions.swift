import ArgumentParser
import MartletClient
import MartletHost

/// A subject, and the file with a schema for it.
struct SchemaFileOptions: ParsableArguments {
    enum Format: String, ExpressibleByArgument, CaseIterable {
        case avro, protobuf, json

        init?(argument: String) { self.init(rawValue: argument.lowercased()) }
    }

    @Argument(help: "The subject, such as orders-value for the values of the topic orders.")
    var subject: String

    @Argument(help: "The schema's file, or - for standard input.", completion: .file())
    var file: String

    @Option(help: "The schema's format. (default: by the extension .avsc, .proto or .json)")
    var type: Format?

    @Option(
        help: ArgumentHelp(
            "A schema that this one refers to; without a version, the latest. Repeatable.",
            valueName: "name=subject[:version]"
        )
    )
    var reference: [String] = []

    func definition() throws(CLIError) -> SchemaDefinition {
        let format = try format()
        var references: [SchemaDefinition.Reference] = []
        for text in reference { references.append(try Self.reference(text)) }
        let bytes = try TextFile.utf8(TextFile.bytes(file == "-" ? "/dev/stdin" : file), of: file)
        guard let text = String(validating: bytes, as: UTF8.self) else {
            throw CLIError(
                failure: "\(file) is not valid UTF-8",
                cause: "the schema would be stored with other characters",
                fix: "save the file as UTF-8"
            )
        }
        // Any Avro record is also a JSON Schema with an invalid type, which would be a confusing error.
        if type == nil, format == .json, Self.looksLikeAvro(text) {
            throw CLIError(
                failure: "\(file) looks like an Avro schema",
                cause: "the extension .json stands for JSON Schema",
                fix: "add --type avro, or --type json"
            )
        }
        return SchemaDefinition(format, text, references: references)
    }

    private func format() throws(CLIError) -> SchemaDefinition.Format {
        let extensions: [String: Format] = ["avsc": .avro, "proto": .protobuf, "json": .json]
        switch type ?? file.split(separator: ".").last.flatMap({ extensions[$0.lowercased()] }) {
        case .avro: return .avro
        case .protobuf: return .protobuf
        case .json: return .json
        case nil:
            throw CLIError(
                failure: "unknown format of \(file == "-" ? "standard input" : file)",
                cause: "only the extensions .avsc, .proto and .json imply one",
                fix: "add --type avro, --type protobuf or --type json"
            )
        }
    }

    private static func looksLikeAvro(_ text: String) -> Bool {
        text.filter { !$0.isWhitespace }.firstRange(of: #""type":"record""#) != nil
    }

    /// Parses `NAME=SUBJECT[:VERSION]`; both names may contain colons, as URLs do.
    static func reference(_ text: String) throws(CLIError) -> SchemaDefinition.Reference {
        let invalid = CLIError(
            failure: "invalid --reference '\(text)'",
            cause: "expected NAME=SUBJECT, or NAME=SUBJECT:VERSION with a version from 1",
            fix: "--reference com.acme.Address=address:1"
        )
        let sides = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        guard sides.count == 2, !sides[0].isEmpty else { throw invalid }
        var (subject, version) = (sides[1], Int32(-1))
        if let colon = subject.lastIndex(of: ":") {
            let suffix = subject[colon...].dropFirst()
            if suffix == "latest" || Int(suffix) != nil {
                guard suffix == "latest" || Int32(suffix) ?? 0 > 0 else { throw invalid }
                (subject, version) = (subject[..<colon], Int32(suffix) ?? -1)
            }
        }
        guard !subject.isEmpty else { throw invalid }
        return .init(name: String(sides[0]), subject: String(subject), version: version)
    }
}
