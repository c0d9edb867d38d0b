import ArgumentParser
import MartletHost
package import MartletModel
package import MartletResources

/// Fields that each have an option.
package protocol OptionFields: SendableMetatype { static var fields: [ResourceField] { get } }

package enum OptionalFields<Resource: DeclaredResource>: OptionFields {
    package static var fields: [ResourceField] {
        Resource.fields.filter { $0.presence != .required && $0.flag.syntax != .custom }
    }
}

/// An option for each optional field of a resource's descriptor.
package typealias ResourceOptions<Resource: DeclaredResource> = FieldOptions<
    OptionalFields<Resource>
>

/// The options of some fields.
///
/// An empty value is an error, so that an unset shell variable cannot clear a field.
package struct FieldOptions<Source: OptionFields>: ParsableArguments, CustomReflectable {
    /// A value of `--unset`.
    package struct Clearable: ExpressibleByArgument {
        fileprivate let field: ResourceField

        package static var allValueStrings: [String] {
            Source.fields.filter(\.flag.isClearable).map(\.flagName)
        }

        package init?(argument: String) {
            let found = Source.fields.first { $0.flag.isClearable && $0.flagName == argument }
            guard let found else { return nil }
            field = found
        }
    }

    /// The options that were given, by their fields' names.
    package private(set) var values: [String: JSONValue] = [:]

    /// ArgumentParser reports an error only if `validate` throws it, so the values are converted there.
    private var conversions: [(name: String, run: FieldOption.Conversion)] = []

    package init() {}

    package init(from decoder: any Decoder) throws {
        let parsed = try decoder.container(keyedBy: OptionKey.self)
        conversions = try Source.fields.map { ($0.name, try FieldOption(of: $0).read(parsed)) }
    }

    /// ArgumentParser finds a type's options by reflection.
    package var customMirror: Mirror {
        Mirror(
            self,
            children: Source.fields.map { (label: $0.name, value: FieldOption(of: $0).wrapper) }
        )
    }

    package mutating func validate() throws {
        for (name, run) in conversions { values[name] = try run() }
    }

    /// The values of a repeatable option.
    package func names(_ field: String) -> [String] {
        values[field]?.elements?.compactMap(\.string) ?? []
    }

    /// For a request in which a number outside its field's range has a meaning, such as Kafka's -1.
    package func checkRanges<Resource>() throws where Source == OptionalFields<Resource> {
        guard let problem = Resource.rangeProblem(in: values) else { return }
        throw ValidationError("Invalid option: \(problem).")
    }

    /// The resource with its required fields, the options, and an empty value in each cleared field.
    package func resource<Resource>(
        _ required: [String: JSONValue],
        clearing cleared: [Clearable] = []
    ) throws -> Resource where Source == OptionalFields<Resource> {
        var all = values.merging(required) { $1 }
        for field in Source.fields where field.flag.syntax == .secretFile {
            all[field.name] = try values[field.name]?.string.map {
                .string(try Password.read(from: $0))
            }
        }
        for field in cleared.map(\.field) {
            guard values[field.name] == nil else {
                throw ValidationError(
                    "--\(field.flagName) and --unset \(field.flagName) cannot be combined."
                )
            }
            all[field.name] = field.emptyValue
        }
        guard let resource = try? Resource(values: all) else {
            // A number does not fit its property.
            throw ValidationError(
                "Invalid option: \(Resource.rangeProblem(in: all) ?? "wrong type")."
            )
        }
        return resource
    }
}

/// The key of an option that is declared through a custom mirror.
package struct OptionKey: CodingKey {
    package let stringValue: String
    package var intValue: Int? { nil }

    package init(stringValue: String) { self.stringValue = stringValue }
    package init?(intValue: Int) { nil }
}

/// ArgumentParser's property wrapper for a field, and the way from its parsed value to the field's.
private struct FieldOption {
    typealias Conversion = () throws -> JSONValue?

    let wrapper: Any
    let read: (KeyedDecodingContainer<OptionKey>) throws -> Conversion

    private init<Wrapper: Decodable>(
        _ field: ResourceField,
        _ wrapper: Wrapper,
        _ convert: @escaping (Wrapper) throws -> JSONValue?
    ) {
        self.wrapper = wrapper
        read = { container in
            let parsed = try container.decode(
                Wrapper.self,
                forKey: OptionKey(stringValue: field.name)
            )
            return { try convert(parsed) }
        }
    }

    init(of field: ResourceField) {
        let (flag, option, name, help) = (
            field.flag, "--" + field.flagName, field.optionNames, field.help
        )
        switch (field.kind, flag.syntax) {
        case (.bool, .negatable):
            self.init(field, Flag<Bool?>(name: name, inversion: .prefixedNo, help: help)) {
                $0.wrappedValue.map(JSONValue.bool)
            }
        case (.bool, _):
            self.init(field, Flag<Bool>(wrappedValue: false, name: name, help: help)) {
                $0.wrappedValue ? true : nil
            }
        case (.integer, .duration):
            self.init(
                field,
                Option<Int64?>(name: name, help: help, transform: UnitArgument.milliseconds)
            ) {
                $0.wrappedValue.map { .integer($0) }
            }
        case (.integer(_, let only), _):
            self.init(field, Option<Int64?>(name: name, help: help)) {
                guard let number = $0.wrappedValue else { return nil }
                guard let only, !only.contains(number) else { return .integer(number) }
                let expected = only.map { "\($0)" }.joined(separator: " or ")
                throw ValidationError("Invalid \(option) \(number): expected \(expected).")
            }
        case (_, .repeatedNames), (_, .repeatedUsers), (_, .repeated):
            self.init(field, Option<[String]>(wrappedValue: [], name: name, help: help)) {
                $0.wrappedValue.isEmpty ? nil : .strings(try field.names(in: $0.wrappedValue))
            }
        case (_, .secretFile):
            self.init(field, Option<String?>(name: name, help: help, completion: .file())) {
                $0.wrappedValue.map(JSONValue.string)
            }
        case (.stringList, _), (.stringSet, _):
            self.init(field, Option<String?>(name: name, help: help)) {
                try $0.wrappedValue.map { .strings(try NameList.parse([$0], option: option)) }
            }
        case (.string, _), (.choice, _):
            self.init(field, Option<String?>(name: name, help: help)) {
                guard let text = $0.wrappedValue else { return nil }
                guard text.isEmpty || text.contains(",") else { return .string(text) }
                throw ValidationError("Invalid \(option): expected one name.")
            }
        case (.stringMap, _):
            preconditionFailure("the command declares the options of the map \(field.name)")
        }
    }
}

extension ResourceField {
    fileprivate var optionNames: NameSpecification {
        let short: [NameSpecification.Element] = flag.short.map { [.customShort($0)] } ?? []
        let long = [flagName, flag.alias].compactMap(\.self)
        return NameSpecification(short + long.map { .customLong($0) })
    }

    fileprivate var help: ArgumentHelp {
        ArgumentHelp(flag.help ?? summary, valueName: flag.valueName ?? flagName)
    }

    fileprivate func names(in given: [String]) throws -> [String] {
        let option = "--" + flagName
        if flag.syntax == .repeatedUsers { return try NameList.users(given, option: option) }
        if flag.syntax == .repeatedNames { return try NameList.parse(given, option: option) }
        guard !given.contains("") else { throw ValidationError("\(option) must not be empty.") }
        return given
    }
}
