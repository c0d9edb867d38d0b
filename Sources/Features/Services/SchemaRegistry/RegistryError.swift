internal import MartletOperations

/// A failure with one of Confluent's error codes.
struct RegistryError: Error, Equatable {
    /// The first three digits are the HTTP status.
    enum Code: Int {
        case badRequest = 400
        case incompatibleSchema = 409
        case denied = 40301
        case subjectNotFound = 40401
        case versionNotFound = 40402
        case schemaNotFound = 40403
        case subjectSoftDeleted = 40404
        case subjectNotSoftDeleted = 40405
        case versionSoftDeleted = 40406
        case versionNotSoftDeleted = 40407
        case noSubjectConfig = 40408
        case noSubjectMode = 40409
        case invalidSchema = 42201
        case invalidVersion = 42202
        case invalidCompatibility = 42203
        case invalidMode = 42204
        case notPermitted = 42205
        case referenceExists = 42206
        case invalidSubject = 42208
        case schemaTooLarge = 42209
        case invalidRuleSet = 42210
        case storeFailure = 50001
        case timeout = 50002

        var status: Int { rawValue < 1_000 ? rawValue : rawValue / 100 }
    }

    let code: Code
    let message: String

    init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    static func subjectNotFound(_ subject: SubjectName) -> RegistryError {
        RegistryError(.subjectNotFound, "Subject '\(subject)' not found.")
    }

    static func schemaNotFound(_ id: some CustomStringConvertible) -> RegistryError {
        RegistryError(.schemaNotFound, "Schema \(id) not found")
    }

    static func invalidSchema(_ reason: String) -> RegistryError {
        RegistryError(.invalidSchema, "Invalid schema: \(reason)")
    }

    static func limit(_ count: Int, _ things: String) -> RegistryError {
        RegistryError(
            .notPermitted,
            "The limit of \(count) \(things) is reached: permanently delete unused versions"
        )
    }
}

extension APIError {
    /// The same failure for the routes under `/api/v1`.
    init(registry error: RegistryError) {
        let codes: [Int: Code] = [403: .forbidden, 404: .notFound, 409: .conflict, 500: .internal]
        self.init(codes[error.code.status] ?? .invalidRequest, error.message)
    }
}
