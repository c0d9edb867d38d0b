public import MartletModel

/// A resource with a descriptor, from which each tool derives its own form of the resource.
///
/// docs/design/administration.md lists those tools.
public protocol DeclaredResource: Codable, Sendable {
    /// One for each stored property that is not a resource itself, in the order of manifests and plans.
    static var fields: [ResourceField] { get }

    /// Checks what can be checked without a cluster.
    func validate() throws(ManifestError)

    /// What is at risk when a resource gets these fields, as far as that is known without a cluster.
    func plan(since current: Self?) -> LossPlan
}

extension DeclaredResource {
    public func plan(since current: Self?) -> LossPlan { LossPlan("update") }

    public static var mutableFields: [ResourceField] { fields.filter { !$0.isIdentity } }

    /// Takes the fields by their names, and throws a `DecodingError` if one has another type.
    public init(values: [String: JSONValue]) throws {
        self = try BoundedDecoder(keys: .snakeCase).decode(Self.self, from: .fields(values))
    }

    /// Takes values that have the kinds of their fields.
    public init(checked values: [String: JSONValue]) {
        guard let resource = try? Self(values: values) else {
            preconditionFailure("a field's kind allows a value that its property cannot hold")
        }
        self = resource
    }

    /// Copies the mutable fields from a request or a response that has a stored property for each.
    public init(fieldsOf body: some Codable) {
        self.init(
            checked: Self.mutableFields.reduce(into: [:]) { $0[$1.name] = $1.value(in: body) }
        )
    }

    /// The fields that are set, by their names.
    public var values: [String: JSONValue] {
        Self.fields.reduce(into: [:]) { $0[$1.name] = self[$1] }
    }

    /// Nil if the field is not set.
    public subscript(field: ResourceField) -> JSONValue? { field.value(in: self) }

    var rangeProblem: String? { Self.rangeProblem(in: values) }

    /// Describes the first number that its field does not allow.
    public static func rangeProblem(in values: [String: JSONValue]) -> String? {
        for field in fields {
            guard case .integer(let range, let only) = field.kind,
                let number = values[field.name]?.integer,
                !(only?.contains(number) ?? range.contains(number))
            else { continue }
            let allowed = only?.map { "\($0)" }.joined(separator: " or ")
            return "\(field.name) must be "
                + (allowed ?? "from \(range.lowerBound) to \(range.upperBound)")
        }
        return nil
    }
}

/// A resource that the admin API creates with `POST COLLECTION`, and deletes with `DELETE COLLECTION/NAME`.
public protocol CollectedResource: Codable, Sendable {
    static var collection: String { get }

    /// Whether a cluster admin selects another tenant's by the parameter `tenant`, and not as `TENANT/NAME`.
    static var takesTenant: Bool { get }
    var name: String { get set }
}

extension CollectedResource { public static var takesTenant: Bool { false } }
