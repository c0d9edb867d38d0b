internal import MartletModel

/// A part of a parsed schema that knows its memory, which can be a hundred times its text.
protocol Footprint {
    /// The allocations that it keeps alive; one that two parts share counts for both.
    var heapBytes: Int { get }
}

/// An allocation with the headers of the runtime and the allocator.
private func allocation(_ bytes: Int) -> Int { bytes == 0 ? 0 : bytes + 56 }

/// A hash table is at most three quarters full.
private func table(_ capacity: Int, stride: Int) -> Int {
    capacity == 0 ? 0 : allocation(48 + (capacity * 4 / 3 + 1) * (stride + 1))
}

private func sum(_ parts: any Footprint...) -> Int { parts.reduce(0) { $0 + $1.heapBytes } }

extension Int: Footprint { var heapBytes: Int { 0 } }

extension Double: Footprint { var heapBytes: Int { 0 } }

extension String: Footprint {
    /// Short strings are stored inline, and appending may have doubled the capacity of others.
    var heapBytes: Int { utf8.count > 15 ? allocation(2 * utf8.count) : 0 }
}

extension Optional: Footprint where Wrapped: Footprint {
    var heapBytes: Int { self?.heapBytes ?? 0 }
}

extension Array {
    fileprivate func bytes(_ ofElement: (Element) -> Int) -> Int {
        reduce(allocation(capacity * MemoryLayout<Element>.stride)) { $0 + ofElement($1) }
    }
}

extension Array: Footprint where Element: Footprint {
    var heapBytes: Int { bytes { $0.heapBytes } }
}

extension Set: Footprint where Element: Footprint {
    var heapBytes: Int {
        reduce(table(capacity, stride: MemoryLayout<Element>.stride)) { $0 + $1.heapBytes }
    }
}

extension Dictionary: Footprint where Key: Footprint, Value: Footprint {
    var heapBytes: Int {
        reduce(table(capacity, stride: MemoryLayout<Element>.stride)) { $0 + sum($1.key, $1.value) }
    }
}

extension JSONValue: Footprint {
    var heapBytes: Int {
        switch self {
        case .null, .bool: 0
        case .number(let text), .string(let text): text.heapBytes
        case .array(let items): items.heapBytes
        case .object(let members): members.heapBytes
        }
    }
}

extension JSONValue.Member: Footprint { var heapBytes: Int { sum(key, value) } }

extension Schema.Model: Footprint {
    var heapBytes: Int {
        switch self {
        case .avro(let schema): sum(schema.document, schema.nodes)
        case .json(let schema): schema.document.heapBytes + schema.nodes.bytes { $0.kind.heapBytes }
        // Default values are slices of a second descriptor.
        case .protobuf(let schema):
            sum(schema.file, schema.types, schema.submittedIndexes) + 3 * schema.descriptor.count
                + schema.imports.bytes { $0.path.heapBytes }
        }
    }
}

extension AvroSchema.Name: Footprint { var heapBytes: Int { sum(namespace, simple) } }

/// Its other strings, and its JSON values, belong to a document.
extension AvroSchema.Node: Footprint {
    var heapBytes: Int {
        let content: Int =
            switch kind {
            case .primitive, .fixed, .array, .map: 0
            case .enumeration(let symbols, _): symbols.heapBytes
            case .union(let branches): branches.heapBytes
            case .record(let fields, _):
                fields.bytes { field in field.aliases.heapBytes + field.properties.bytes { _ in 0 }
                }
            }
        return content + sum(name, aliases) + properties.bytes { _ in 0 }
    }
}

extension JSONSchema.Kind: Footprint {
    var heapBytes: Int {
        switch self {
        case .anything, .nothing, .not, .reference: 0
        case .simple(let text), .constant(let text): text.heapBytes
        case .string(let bounds, _), .number(let bounds, _, _): bounds.heapBytes
        case .enumeration(let values): values.heapBytes
        case .combined(_, let branches): branches.heapBytes
        case .array(let list):
            allocation(MemoryLayout<JSONSchema.List>.stride) + sum(list.tuple, list.bounds)
        case .object(let object):
            allocation(MemoryLayout<JSONSchema.Object>.stride) + object.heapBytes
        }
    }
}

extension JSONSchema.Object: Footprint {
    var heapBytes: Int {
        let lists: [Int] = [
            properties.bytes { _ in 0 }, patterns.bytes { _ in 0 },
            schemaDependencies.bytes { _ in 0 }, requiredDependencies.bytes { $0.names.heapBytes },
        ]
        return lists.reduce(sum(required, bounds), +)
    }
}

extension ProtobufOption: Footprint { var heapBytes: Int { sum(name, value) } }

extension ProtobufFile: Footprint {
    var heapBytes: Int {
        sum(package, messages, enums, extensions, services, options)
            + imports.bytes { $0.path.heapBytes }
    }
}

extension ProtobufFile.Field: Footprint {
    var heapBytes: Int { sum(name, typeName, extendee, jsonName, options) }
}

extension ProtobufFile.Member: Footprint { var heapBytes: Int { sum(name, options) } }

extension ProtobufFile.NumberRange: Footprint { var heapBytes: Int { options.heapBytes } }

extension ProtobufFile.Message: Footprint {
    var heapBytes: Int {
        sum(name, fullName, fields, oneofs, messages, enums, extensions)
            + sum(extensionRanges, reservedRanges, reservedNames, options)
    }
}

extension ProtobufFile.Enum: Footprint {
    var heapBytes: Int { sum(name, fullName, constants, reservedRanges, reservedNames, options) }
}

extension ProtobufFile.Service: Footprint {
    var heapBytes: Int { sum(name, options) + methods.bytes { sum($0.signature, $0.options) } }
}

/// The content of its messages belongs to their files.
extension ProtobufTypes: Footprint {
    var heapBytes: Int { messages.bytes { _ in 0 } + sum(indexes, enums, extensions) }
}

extension Schema {
    /// The instance itself, a Protobuf model's, and a cache's entry.
    private static let fixedBytes = 1_024

    /// An upper bound on the memory that the schema keeps alive, with all that it references.
    package var memoryBytes: Int {
        var (total, open, seen) = (0, [self], Set<ObjectIdentifier>())
        while let schema = open.popLast() {
            guard seen.insert(ObjectIdentifier(schema)).inserted else { continue }
            total += Self.fixedBytes + schema.modelBytes + sum(schema.canonical, schema.normalized)
            total += schema.references.bytes { $0.name.heapBytes }
            open += schema.references.map(\.schema)
        }
        return total
    }
}
