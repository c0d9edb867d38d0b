import MartletAdminClient
import MartletResources

/// An error or a warning as Terraform shows it; it never quotes a secret.
struct Problem: Error, Equatable {
    let summary: String
    let detail: String

    /// The attribute whose line Terraform points at.
    let attribute: String?

    init(_ summary: String, _ detail: String, attribute: String? = nil) {
        self.summary = summary
        self.detail = detail
        self.attribute = attribute
    }

    /// Uses `summary` for an error that has none of its own.
    init(_ summary: String, because error: any Error, attribute: String? = nil) {
        switch error {
        case let problem as Problem: self = problem
        case let error as ManifestError: self.init(summary, error.message, attribute: attribute)
        case let error as AdminError where error.isOutcomeUnknown:
            self.init(summary, "\(error)\n\nCheck that a majority of the nodes is running.")
        default: self.init(summary, "\(error)", attribute: attribute)
        }
    }

    /// Runs a check of the resource model, and blames its error on an attribute.
    static func check(_ attribute: String, _ body: () throws -> Void) throws(Problem) {
        do {
            try body()
        } catch {
            throw Problem("Invalid \(attribute)", because: error, attribute: attribute)
        }
    }

    var asError: Diagnostic { diagnostic(severity: 1) }
    var asWarning: Diagnostic { diagnostic(severity: 2) }

    private func diagnostic(severity: Int64) -> Diagnostic {
        Diagnostic(
            severity: severity,
            summary: summary,
            detail: detail,
            attribute: attribute.map { AttributePath($0) }
        )
    }
}
