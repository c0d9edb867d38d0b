import FoundationEssentials
import MartletClient
import MartletModel
import MartletNodeSettings

/// The contents of a registry, as the JSON Lines of `schema export` and `schema import`.
struct SchemaArchive: Equatable {
    struct Version: Codable, Equatable {
        let subject: String
        let version: Int32
        let id: Int32
        var schemaType: SchemaDefinition.Format?
        let schema: String
        var references: [SchemaDefinition.Reference]?
        var metadata: JSONValue?
        var deleted: Bool?

        var definition: SchemaDefinition {
            SchemaDefinition(schemaType ?? .avro, schema, references: references ?? [])
        }

        var key: ByteSlice { ByteSlice("\(version) \(subject)") }
    }

    /// The settings of a subject, or of the registry.
    struct Settings: Codable, Equatable {
        var subject: String?
        var compatibility: SchemaCompatibility?
        var normalize: Bool?
        var validateNewSchemas: Bool?

        var config: SchemaConfig {
            SchemaConfig(
                compatibility: compatibility,
                normalize: normalize,
                validateNewSchemas: validateNewSchemas
            )
        }
    }

    var versions: [Version] = []
    var settings: [Settings] = []

    func encoded() throws -> [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        let lines =
            try settings.map { try encoder.encode($0) } + versions.map { try encoder.encode($0) }
        return lines.flatMap { [UInt8]($0) + [0x0a] }
    }

    /// Adds one line, whose `number` counts from 1.
    mutating func add(_ line: ArraySlice<UInt8>, number: Int) throws(CLIError) {
        guard line.contains(where: { $0 > 0x20 }) else { return }
        let decoder = BoundedDecoder()
        if let version = try? decoder.decode(Version.self, from: line), version.version > 0,
            version.id >= 0
        {
            return versions.append(version)
        }
        // A damaged version must not pass for a subject without settings.
        guard let entry = try? decoder.decode(Settings.self, from: line),
            entry.config != SchemaConfig()
        else {
            throw CLIError(
                failure: "line \(number) is not part of a schema export",
                cause:
                    "expected a JSON object with subject, version, id and schema, or with compatibility",
                fix: "use the output of 'martlet schema export'; nothing was imported"
            )
        }
        settings.append(entry)
    }

    /// The versions in an order in which each follows those that it references.
    ///
    /// A cycle, which no registry can have, is left for the server to reject.
    var versionsInDependencyOrder: [Version] {
        let indexes = Dictionary(versions.enumerated().map { ($1.key, $0) }) { first, _ in first }
        var ordered: [Version] = []
        var seen: Set<Int> = []
        var stack = versions.indices.reversed().map { (index: $0, isExpanded: false) }
        while let (index, isExpanded) = stack.popLast() {
            if isExpanded {
                ordered.append(versions[index])
            } else if seen.insert(index).inserted {
                stack.append((index, true))
                for reference in versions[index].references ?? [] {
                    guard let other = indexes[reference.key] else { continue }
                    stack.append((other, false))
                }
            }
        }
        return ordered
    }
}

extension SchemaDefinition.Reference {
    /// The `key` of the archive's version that it names.
    var key: ByteSlice { ByteSlice("\(version) \(subject)") }
}
